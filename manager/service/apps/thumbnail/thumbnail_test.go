package thumbnail_test

import (
	"bytes"
	"encoding/base64"
	"image"
	"image/color"
	"image/jpeg"
	"image/png"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/fault"
	"kiosc/deploy/testbed/amount"
	"kiosc/manager/service/apps/thumbnail"
)

// drawn is a picture with a colour for each pixel.
func drawn(w, h int, at func(x, y int) color.Color) *image.NRGBA {
	p := image.NewNRGBA(image.Rect(0, 0, w, h))
	for y := range h {
		for x := range w {
			p.Set(x, y, at(x, y))
		}
	}
	return p
}

func asPNG(t *testing.T, p image.Image) []byte {
	t.Helper()
	var out bytes.Buffer
	require.NoError(t, png.Encode(&out, p))
	return out.Bytes()
}

func TestSmall_KeepsProportionsAndTransparency(t *testing.T) {
	half := drawn(800, 400, func(x, _ int) color.Color {
		if x < 400 {
			return color.NRGBA{R: 200, A: 255}
		}
		return color.NRGBA{}
	})
	data, kind, err := thumbnail.Small(bytes.NewReader(asPNG(t, half)))
	require.NoError(t, err)
	require.Equal(t, thumbnail.PNG, kind)
	small, err := png.Decode(bytes.NewReader(data))
	require.NoError(t, err)
	require.Equal(t, image.Rect(0, 0, 640, 320), small.Bounds())
	_, _, _, alpha := small.At(630, 50).RGBA()
	require.Zero(t, alpha)
	red, _, _, _ := small.At(1, 50).RGBA()
	require.InDelta(t, 200<<8, red, 1<<10)
}

func TestSmall_HasNothingElseOfTheUpload(t *testing.T) {
	noise := drawn(300, 300, func(int, int) color.Color {
		return color.NRGBA{uint8(rand.N(256)), uint8(rand.N(256)), uint8(rand.N(256)), uint8(rand.N(256))}
	})
	var photo bytes.Buffer
	require.NoError(t, jpeg.Encode(&photo, noise, nil))
	for _, upload := range [][]byte{photo.Bytes(), asPNG(t, noise)} {
		data, kind, err := thumbnail.Small(bytes.NewReader(append(upload, "<script>alert(1)</script>"...)))
		require.NoError(t, err)
		require.Equal(t, thumbnail.JPEG, kind, "what has many colours is shorter so")
		require.LessOrEqual(t, len(data), 64<<10)
		require.NotContains(t, string(data), "script")
	}
}

func TestSmall_TakesWebP(t *testing.T) {
	dot, err := base64.StdEncoding.DecodeString("UklGRiIAAABXRUJQVlA4IBYAAAAwAQCdASoBAAEADsD+JaQAA3AAAAAA")
	require.NoError(t, err)
	_, _, err = thumbnail.Small(bytes.NewReader(dot))
	require.NoError(t, err)
}

func TestSmall_RefusesWhatIsNoPicture(t *testing.T) {
	dot := asPNG(t, image.NewGray(image.Rect(0, 0, 1, 1)))
	wide := asPNG(t, image.NewGray(image.Rect(0, 0, 20001, 1)))
	for what, row := range map[string][2]string{
		"nothing":     {"", "PNG, JPEG or WebP"},
		"SVG":         {`<svg xmlns="http://www.w3.org/2000/svg"/>`, "PNG, JPEG or WebP"},
		"a GIF":       {"GIF89a\x01\x00\x01\x00\x00\x00\x00;", "PNG, JPEG or WebP"},
		"half a PNG":  {string(dot[:len(dot)/2]), "PNG, JPEG or WebP"},
		"many pixels": {string(wide), "20000 pixels"},
		"HEIC":        {"\x00\x00\x00\x18ftypheic", "HEIC"},
		"many bytes":  {strings.Repeat("x", thumbnail.MaxUpload+1), "15 MiB"},
	} {
		_, _, err := thumbnail.Small(strings.NewReader(row[0]))
		require.Equal(t, fault.Invalid, fault.CodeOf(err), what)
		var refused *fault.Error
		require.ErrorAs(t, err, &refused, what)
		require.Contains(t, refused.Fields["picture"][0].String(), row[1], what)
	}
}

func TestSmall_AppliesEXIFOrientation(t *testing.T) {
	marked := drawn(64, 32, func(x, y int) color.Color {
		if x < 16 && y < 16 {
			return color.White
		}
		return color.Black
	})
	var photo bytes.Buffer
	require.NoError(t, jpeg.Encode(&photo, marked, nil))
	// Where the top left corner belongs for orientations 1 to 8, and for an invalid one.
	corners := []image.Point{{0, 0}, {63, 0}, {63, 31}, {0, 31}, {0, 0}, {31, 0}, {31, 63}, {0, 63}, {0, 0}}
	for i, corner := range corners {
		value := string(rune(i + 1))
		for _, tiff := range []string{
			"MM\x00*\x00\x00\x00\x08\x00\x01\x01\x12\x00\x03\x00\x00\x00\x01\x00" + value + "\x00\x00",
			"II*\x00\x08\x00\x00\x00\x01\x00\x12\x01\x03\x00\x01\x00\x00\x00" + value + "\x00\x00\x00",
		} {
			for _, upload := range []string{
				"\xff\xd8\xff\xe1\x00\x1eExif\x00\x00" + tiff + photo.String()[2:],
				string(asPNG(t, marked)) + "\x00\x00\x00\x16eXIf" + tiff + "CRC.",
			} {
				data, _, err := thumbnail.Small(strings.NewReader(upload))
				require.NoError(t, err)
				small, _, err := image.Decode(bytes.NewReader(data))
				require.NoError(t, err)
				require.Equal(t, i >= 4 && i < 8, small.Bounds().Dy() == 64)
				red, _, _, _ := small.At(corner.X, corner.Y).RGBA()
				require.Greater(t, red, uint32(0xc000), "orientation %d", i+1)
			}
		}
	}
}

func TestSmall_LargePhoto_Whole(t *testing.T) {
	var photo bytes.Buffer
	size := image.Rect(0, 0, 6000, amount.Of(t, 4500, 100))
	require.NoError(t, jpeg.Encode(&photo, image.NewYCbCr(size, image.YCbCrSubsampleRatio420), nil))
	photo.Write(make([]byte, 9<<20)) // the video of a motion photo
	data, _, err := thumbnail.Small(&photo)
	require.NoError(t, err)
	small, _, err := image.DecodeConfig(bytes.NewReader(data))
	require.NoError(t, err)
	require.Equal(t, [2]int{640, size.Dy() * 640 / 6000}, [2]int{small.Width, small.Height})
}
