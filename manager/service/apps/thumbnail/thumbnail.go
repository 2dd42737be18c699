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
	// MaxUpload is the maximum size of an upload, in bytes. With its form, it must fit in a request body.
	MaxUpload = 15 << 20
	// maxSide allows for panoramas.
	maxSide = 20_000
	// Limits in megapixels. A camera's baseline JPEG needs at most 3 bytes per pixel to decode, other images far more.
	maxPhoto, maxOther = 65, 25
	// maxScans limits a progressive JPEG, where a few bytes cause another pass over all pixels. Encoders write about 10.
	maxScans = 64
	// side is the maximum width and height of a thumbnail, in pixels: about twice its size on a tile.
	side = 640
	// minSide is the size down to which an image is reduced so that it can keep its transparency.
	minSide = 192
	// maxSmall is how many bytes a small picture has at most.
	maxSmall = 64 << 10
	quality  = 85 // of JPEG, in percent
)

// The kinds of small pictures.
const (
	PNG  = "image/png"
	JPEG = "image/jpeg"
)

// one is taken by who decodes a picture: a large one needs hundreds of megabytes.
var one = make(chan struct{}, 1)

const (
	jpegMagic = "\xff\xd8\xff"
	pngMagic  = "\x89PNG\r\n\x1a\n"
	webpMagic = "RIFF????WEBP"
)

// decoders are the kinds that are taken, by how they begin.
var decoders = []struct {
	magic  string // ? stands for any byte
	config func(io.Reader) (image.Config, error)
	decode func(io.Reader) (image.Image, error)
}{
	{pngMagic, png.DecodeConfig, png.Decode},
	{jpegMagic, jpeg.DecodeConfig, jpeg.Decode},
	{webpMagic, webp.DecodeConfig, webp.Decode},
}

// Small makes a small picture of a PNG, JPEG or WebP, and tells its media type.
func Small(upload io.Reader) (data []byte, kind string, err error) {
	raw, err := io.ReadAll(io.LimitReader(upload, MaxUpload+1))
	if err != nil {
		return nil, "", fmt.Errorf("reading the thumbnail: %w", err)
	}
	if len(raw) > MaxUpload {
		return nil, "", refusal("The image is larger than 15 MiB. Reduce its size.")
	}
	one <- struct{}{}
	defer func() { <-one }()
	large, err := decode(raw)
	if err != nil {
		return nil, "", err
	}
	if reduced := fitted(large.Bounds(), 3*side); reduced.Size() != large.Bounds().Size() {
		// The precise filter would take seconds for all pixels of a photo.
		medium := image.NewRGBA(reduced)
		draw.ApproxBiLinear.Scale(medium, reduced, large, large.Bounds(), draw.Src, nil)
		large = medium
	}
	for limit := side; ; limit = limit * 3 / 4 { // an image with much detail fits only at a lower resolution
		small := image.NewNRGBA(fitted(large.Bounds(), limit))
		draw.CatmullRom.Scale(small, small.Bounds(), large, large.Bounds(), draw.Src, nil)
		if data, kind, err = encode(upright(small, orientation(exif(raw)))); err != nil || len(data) <= maxSmall {
			return data, kind, err
		}
		large = small
	}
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
			return nil, refusal(msg.New("The image is more than %d pixels wide or high. Reduce its "+
				"resolution.", maxSide))
		}
		limit := maxOther
		if size.ColorModel == color.YCbCrModel && isBaselineJPEG(raw) {
			limit = maxPhoto
		}
		if size.Width*size.Height > limit*1e6 {
			return nil, refusal(msg.New("The image has more than %d megapixels. Reduce its resolution.", limit))
		}
		if large, err := d.decode(bytes.NewReader(raw)); err == nil && !large.Bounds().Empty() {
			return large, nil
		}
		break
	}
	if begins(raw, "????ftyphe") || begins(raw, "????ftypmif1") || begins(raw, "????ftypavi") {
		return nil, refusal("HEIC and AVIF images are not supported. Export the photo as a JPEG.")
	}
	return nil, refusal("Choose a PNG, JPEG or WebP image.")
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
func fitted(b image.Rectangle, side int) image.Rectangle {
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
		return nil, "", fmt.Errorf("encoding the thumbnail: %w", err)
	}
	if !small.Opaque() && (asPNG.Len() <= maxSmall || max(small.Rect.Dx(), small.Rect.Dy()) > minSide) {
		return asPNG.Bytes(), PNG, nil
	}
	onWhite := image.NewRGBA(small.Bounds())
	draw.Draw(onWhite, onWhite.Bounds(), image.NewUniform(color.White), image.Point{}, draw.Src)
	draw.Draw(onWhite, onWhite.Bounds(), small, image.Point{}, draw.Over)
	if err := jpeg.Encode(&asJPEG, onWhite, &jpeg.Options{Quality: quality}); err != nil {
		return nil, "", fmt.Errorf("encoding the thumbnail: %w", err)
	}
	if small.Opaque() && asPNG.Len() <= asJPEG.Len() {
		return asPNG.Bytes(), PNG, nil
	}
	return asJPEG.Bytes(), JPEG, nil
}
