// Package thumbnail scales uploaded images to thumbnails, and defines the accepted formats and sizes.
//
// Invariant: the output is always re-encoded, so it contains no scripts or metadata from the upload.
package thumbnail

import (
	"bytes"
	"fmt"
	"image"
	"image/color"
	"image/jpeg"
	"image/png"
	"io"

	"golang.org/x/image/draw"
	"golang.org/x/image/webp"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
)

const (
	// MaxUpload is how large an upload may be, in bytes, and maxSide how many pixels wide and high.
	MaxUpload = 5 << 20
	maxSide   = 5000
	// maxScans limits a progressive JPEG, where a few bytes cause another pass over all pixels. Encoders write about 10.
	maxScans = 64
	// side is how many pixels wide or high a small picture is: three for each point that it has on a page.
	side = 192
	// maxSmall is how many bytes a small picture has at most.
	maxSmall = 64 << 10
	quality  = 85 // of JPEG, in percent
)

// The kinds of small pictures.
const (
	PNG  = "image/png"
	JPEG = "image/jpeg"
)

// one is taken by who decodes a picture: a large one needs up to 100 MB of memory.
var one = make(chan struct{}, 1)

const jpegMagic = "\xff\xd8\xff"

// decoders are the kinds that are taken, by how they begin.
var decoders = []struct {
	magic  string // ? stands for any byte
	config func(io.Reader) (image.Config, error)
	decode func(io.Reader) (image.Image, error)
}{
	{"\x89PNG\r\n\x1a\n", png.DecodeConfig, png.Decode},
	{jpegMagic, jpeg.DecodeConfig, jpeg.Decode},
	{"RIFF????WEBP", webp.DecodeConfig, webp.Decode},
}

// Small makes a small picture of a PNG, JPEG or WebP, and tells its media type.
func Small(upload io.Reader) (data []byte, kind string, err error) {
	raw, err := io.ReadAll(io.LimitReader(upload, MaxUpload+1))
	if err != nil {
		return nil, "", fmt.Errorf("reading a picture: %w", err)
	}
	if len(raw) > MaxUpload {
		return nil, "", refusal("A picture may have 5 MiB at most.")
	}
	one <- struct{}{}
	defer func() { <-one }()
	large, err := decode(raw)
	if err != nil {
		return nil, "", err
	}
	small := image.NewNRGBA(fitted(large.Bounds()))
	draw.CatmullRom.Scale(small, small.Bounds(), large, large.Bounds(), draw.Src, nil)
	return encode(small)
}

func refusal(text msg.Text) error { return fault.Field("picture", text) }

func decode(raw []byte) (image.Image, error) {
	// Every scan begins with this marker and the high byte of a short length. Other data rarely contains all three.
	if begins(raw, jpegMagic) && bytes.Count(raw, []byte("\xff\xda\x00")) > maxScans {
		return nil,
			refusal(msg.New("The JPEG has more than %d scans. Save it as a baseline JPEG or as a PNG.", maxScans))
	}
	for _, d := range decoders {
		if !begins(raw, d.magic) {
			continue
		}
		size, err := d.config(bytes.NewReader(raw))
		if err != nil {
			break
		}
		if size.Width > maxSide || size.Height > maxSide {
			return nil, refusal(msg.New("A picture may be %d pixels wide and high at most.", maxSide))
		}
		if large, err := d.decode(bytes.NewReader(raw)); err == nil && !large.Bounds().Empty() {
			return large, nil
		}
		break
	}
	return nil, refusal("Choose a picture in PNG, JPEG or WebP format.")
}

func begins(raw []byte, magic string) bool {
	if len(raw) < len(magic) {
		return false
	}
	for i := range magic {
		if magic[i] != '?' && magic[i] != raw[i] {
			return false
		}
	}
	return true
}

// fitted keeps the proportions. What is small already stays as it is.
func fitted(b image.Rectangle) image.Rectangle {
	w, h := b.Dx(), b.Dy()
	if longer := max(w, h); longer > side {
		w, h = max(w*side/longer, 1), max(h*side/longer, 1)
	}
	return image.Rect(0, 0, w, h)
}

// encode takes the shorter of both kinds. Where it is possible, what can be seen through stays so.
func encode(small *image.NRGBA) (data []byte, kind string, err error) {
	var asPNG, asJPEG bytes.Buffer
	if err := (&png.Encoder{CompressionLevel: png.BestCompression}).Encode(&asPNG, small); err != nil {
		return nil, "", fmt.Errorf("encoding a picture: %w", err)
	}
	if !small.Opaque() && asPNG.Len() <= maxSmall {
		return asPNG.Bytes(), PNG, nil
	}
	onWhite := image.NewRGBA(small.Bounds())
	draw.Draw(onWhite, onWhite.Bounds(), image.NewUniform(color.White), image.Point{}, draw.Src)
	draw.Draw(onWhite, onWhite.Bounds(), small, image.Point{}, draw.Over)
	if err := jpeg.Encode(&asJPEG, onWhite, &jpeg.Options{Quality: quality}); err != nil {
		return nil, "", fmt.Errorf("encoding a picture: %w", err)
	}
	if small.Opaque() && asPNG.Len() <= asJPEG.Len() {
		return asPNG.Bytes(), PNG, nil
	}
	return asJPEG.Bytes(), JPEG, nil
}
