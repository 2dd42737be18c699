package thumbnail

import (
	"bytes"
	"encoding/binary"
	"image"
)

// JPEG markers.
const (
	baselineFrame    = 0xc0
	progressiveFrame = 0xc2
	firstRestart     = 0xd0
	startOfScan      = 0xda
	app1             = 0xe1
)

// jpegSegment returns the first segment with a marker and prefix, up to and including the frame header. It stops at
// anything irregular, so that it never finds another frame than the decoder does.
func jpegSegment(raw []byte, wanted byte, prefix string) []byte {
	for rest := raw[2:]; len(rest) >= 4 && rest[0] == 0xff; {
		marker, end := rest[1], 2+int(binary.BigEndian.Uint16(rest[2:]))
		switch {
		case end < 4 || end > len(rest):
			return nil
		case marker == wanted && begins(rest[4:end], prefix):
			return rest[4:end]
		case marker <= progressiveFrame, marker >= firstRestart && marker <= startOfScan, marker == 0xff:
			return nil
		}
		rest = rest[end:]
	}
	return nil
}

func isBaselineJPEG(raw []byte) bool {
	return begins(raw, jpegMagic) && jpegSegment(raw, baselineFrame, "") != nil
}

const exifPrefix = "Exif\x00\x00"

// exif returns the EXIF metadata of a JPEG, PNG or WebP, possibly followed by other data; nil if there is none.
func exif(raw []byte) []byte {
	switch {
	case begins(raw, jpegMagic):
		return jpegSegment(raw, app1, exifPrefix)
	case begins(raw, pngMagic):
		for at := len(pngMagic); at+8 <= len(raw); at += 12 + int(binary.BigEndian.Uint32(raw[at:])) {
			if begins(raw[at+4:], "eXIf") {
				return raw[at+8:]
			}
		}
	case begins(raw, webpMagic):
		for at := len(webpMagic); at+8 <= len(raw); at += 8 + (int(binary.LittleEndian.Uint32(raw[at+4:]))+1)&^1 {
			if begins(raw[at:], "EXIF") {
				return raw[at+8:]
			}
		}
	}
	return nil
}

// orientation returns the value of the Orientation tag, or 0 if it is missing.
func orientation(exif []byte) int {
	const orientationTag, entrySize = 0x0112, 12
	tiff := bytes.TrimPrefix(exif, []byte(exifPrefix))
	var order binary.ByteOrder = binary.BigEndian
	if begins(tiff, "II") {
		order = binary.LittleEndian
	}
	if len(tiff) < 8 || int(order.Uint32(tiff[4:]))+2 > len(tiff) {
		return 0
	}
	directory := tiff[order.Uint32(tiff[4:]):]
	for i := range min(int(order.Uint16(directory)), (len(directory)-2)/entrySize) {
		if entry := directory[2+i*entrySize:]; order.Uint16(entry) == orientationTag {
			return int(order.Uint16(entry[8:]))
		}
	}
	return 0
}

// orientations says how to display an image: first mirror it, then swap its axes.
var orientations = map[int]struct{ mirrorX, mirrorY, swap bool }{
	2: {mirrorX: true},
	3: {mirrorX: true, mirrorY: true},
	4: {mirrorY: true},
	5: {swap: true},
	6: {mirrorY: true, swap: true},
	7: {mirrorX: true, mirrorY: true, swap: true},
	8: {mirrorX: true, swap: true},
}

// upright applies an orientation to the pixels, because the thumbnail has no metadata.
func upright(from *image.NRGBA, orientation int) *image.NRGBA {
	o, bounds := orientations[orientation], from.Bounds()
	w, h := bounds.Dx(), bounds.Dy()
	if o.swap {
		bounds = image.Rect(0, 0, h, w)
	}
	to := image.NewNRGBA(bounds)
	for i := range w * h {
		x, y := i%w, i/w
		pixel := from.NRGBAAt(x, y)
		if o.mirrorX {
			x = w - 1 - x
		}
		if o.mirrorY {
			y = h - 1 - y
		}
		if o.swap {
			x, y = y, x
		}
		to.SetNRGBA(x, y, pixel)
	}
	return to
}
