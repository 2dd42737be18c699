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
	require.Equal(t, image.Rect(0, 0, 192, 96), small.Bounds())
	_, _, _, alpha := small.At(190, 50).RGBA()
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
	wide := asPNG(t, image.NewGray(image.Rect(0, 0, 6000, 1)))
	for what, row := range map[string][2]string{
		"nothing":     {"", "PNG, JPEG or WebP"},
		"SVG":         {`<svg xmlns="http://www.w3.org/2000/svg"/>`, "PNG, JPEG or WebP"},
		"a GIF":       {"GIF89a\x01\x00\x01\x00\x00\x00\x00;", "PNG, JPEG or WebP"},
		"half a PNG":  {string(dot[:len(dot)/2]), "PNG, JPEG or WebP"},
		"many pixels": {string(wide), "5000 pixels"},
		"many bytes":  {strings.Repeat("x", thumbnail.MaxUpload+1), "5 MiB"},
	} {
		_, _, err := thumbnail.Small(strings.NewReader(row[0]))
		require.Equal(t, fault.Invalid, fault.CodeOf(err), what)
		var refused *fault.Error
		require.ErrorAs(t, err, &refused, what)
		require.Contains(t, refused.Fields["picture"][0].String(), row[1], what)
	}
}
