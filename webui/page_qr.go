package webui

import (
	"cmp"
	"fmt"
	"net/url"
	"strings"

	"github.com/gofiber/fiber/v2"
	"rsc.io/qr"

	"kiosc/manager/auth"
)

// qrCode draws the short URL of an app as a QR code, for talks and posters.
func (ui *UI) qrCode(v *request) error {
	view, err := ui.container(v)
	if err != nil {
		return err
	}
	if !view.Rights[auth.ProxyContainer] {
		return errNotAllowed
	}
	short := url.URL{Path: sharedPath(&view)} // not all scanners read UTF-8
	code, err := qr.Encode(cmp.Or(ui.opts.Site, v.BaseURL())+short.EscapedPath(), qr.M)
	if err != nil {
		return fmt.Errorf("making a QR code: %w", err)
	}
	v.Set(fiber.HeaderContentType, "image/svg+xml")
	v.Set(fiber.HeaderContentSecurityPolicy, "default-src 'none'; sandbox")
	return v.SendString(drawQR(code))
}

// drawQR is the code as SVG, with the margin that readers need.
func drawQR(code *qr.Code) string {
	const margin = 4
	var path strings.Builder
	for y := range code.Size {
		for x := range code.Size {
			if code.Black(x, y) {
				fmt.Fprintf(&path, "M%d %dh1v1h-1z", x+margin, y+margin)
			}
		}
	}
	side := code.Size + 2*margin
	return fmt.Sprintf(`<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 %d %d" shape-rendering="crispEdges">`+
		`<path fill="#fff" d="M0 0h%dv%dH0z"/><path d="%s"/></svg>`, side, side, side, side, path.String())
}
