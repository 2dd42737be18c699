package webui

import (
	"encoding/hex"
	"fmt"
	"math"
)

// staticLogo serves /static/logo-HASH.
func (ui *UI) staticLogo(hash string) (asset, bool) {
	logo, err := ui.svc.Site.Logo(hash)
	return asset{kind: logo.Type, body: logo.Data}, err == nil
}

// The accent color must reach a contrast of 4.5 on tinted backgrounds too, so these have a margin.
const (
	minContrastOnLight = 5.7
	minContrastOnDark  = 6.5
)

var (
	black, white = rgb{}, rgb{255, 255, 255}
	darkPage     = rgb{0x21, 0x25, 0x29}
)

// staticAccent serves /static/accent-RRGGBB, a style sheet that replaces the colors of styles/base.css.
func staticAccent(color string) (asset, bool) {
	raw, err := hex.DecodeString(color)
	if err != nil || len(raw) != len(rgb{}) {
		return asset{}, false
	}
	light := rgb(raw).readableOn(white, black, minContrastOnLight)
	dark := rgb(raw).readableOn(darkPage, white, minContrastOnDark)
	return asset{
		kind: "text/css; charset=utf-8",
		body: fmt.Appendf(nil, ":root{--kiosc-fill:#%x;--kiosc-on-light:#%[1]x;--kiosc-on-dark:#%x}\n", light, dark),
	}, true
}

type rgb [3]byte

// readableOn mixes in as little of another color as is needed for a contrast with the background.
func (c rgb) readableOn(background, toward rgb, contrast float64) rgb {
	for percent := range 100 {
		var mixed rgb
		for i := range mixed {
			mixed[i] = byte((int(c[i])*(100-percent) + int(toward[i])*percent) / 100)
		}
		a, b := mixed.luminance()+0.05, background.luminance()+0.05
		if max(a/b, b/a) >= contrast {
			return mixed
		}
	}
	return toward
}

// luminance is the relative luminance as WCAG 2 defines it.
func (c rgb) luminance() (sum float64) {
	for i, weight := range [3]float64{0.2126, 0.7152, 0.0722} {
		if v := float64(c[i]) / 255; v <= 0.04045 {
			sum += weight * v / 12.92
		} else {
			sum += weight * math.Pow((v+0.055)/1.055, 2.4)
		}
	}
	return sum
}
