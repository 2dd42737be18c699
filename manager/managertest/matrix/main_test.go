package matrix_test

import (
	"flag"
	"os"
	"testing"
)

// atOnce is how many tests run at the same time. They wait for the disk rather than for a CPU.
const atOnce = "6"

func TestMain(m *testing.M) {
	flag.Set("test.parallel", atOnce) // a flag -parallel still counts
	os.Exit(m.Run())
}
