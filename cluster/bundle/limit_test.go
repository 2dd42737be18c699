package bundle_test

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"kiosc/cluster/bundle"
)

func TestCheckSizes_NamesTheLargestFile(t *testing.T) {
	entries := []bundle.Entry{{Name: "a", Size: 3 << 30}, {Name: "raw/reads.bam", Size: 4 << 30}, {Name: "z", Size: 1}}
	assert.ErrorContains(t, bundle.CheckSizes(entries), "the largest file, raw/reads.bam, has 4 GiB")
}

func TestCheckPath_ExplainsALatin1Name(t *testing.T) {
	assert.ErrorContains(t, bundle.CheckPath("Gr\xf6\xdfe.csv"), "the name Gr?e.csv is not in UTF-8; rename")
}
