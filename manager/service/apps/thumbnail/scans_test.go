package thumbnail_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/fault"
	"kiosc/manager/service/apps/thumbnail"
)

// progressive is a gray JPEG of 8 by 8 pixels with a number of empty scans.
func progressive(scans int) *strings.Reader {
	quantization := "\xff\xdb\x00\x43\x00" + strings.Repeat("\x01", 64)
	frame := "\xff\xc2\x00\x0b\x08\x00\x08\x00\x08\x01\x01\x11\x00"
	huffman := "\xff\xc4\x00\x14\x10\x01" + strings.Repeat("\x00", 16)
	scan := "\xff\xda\x00\x08\x01\x01\x00\x01\x3f\x00\x00"
	return strings.NewReader("\xff\xd8" + quantization + frame + huffman + strings.Repeat(scan, scans) + "\xff\xd9")
}

func TestSmall_LimitsTheScansOfAJPEG(t *testing.T) {
	_, _, err := thumbnail.Small(progressive(64))
	require.NoError(t, err)
	_, _, err = thumbnail.Small(progressive(65))
	var refused *fault.Error
	require.ErrorAs(t, err, &refused)
	require.Contains(t, refused.Sentence().String(), "more than 64 scans")
}
