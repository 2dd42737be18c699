package webui

import (
	"bytes"
	"image/png"
	"path"
	"strconv"

	"github.com/gofiber/fiber/v2"
	"github.com/yuin/goldmark/ast"

	"kiosc/docs"
)

// manualImageDir has the screenshots that "make screenshots" generates.
const manualImageDir = "images/"

func manualImage(v *request) error {
	data, err := docs.Pages.ReadFile(manualImageDir + v.Params("name"))
	if err != nil {
		return errNoPage
	}
	v.Set(fiber.HeaderContentType, "image/png")
	v.Set(fiber.HeaderCacheControl, "private, max-age=86400") // an upgrade changes the image, but not its URL
	return v.Send(data)
}

// rewriteManualImages points the images of a page in dir to their URLs. They get their size, so that loading them
// lazily does not move the section that a link has scrolled to.
func rewriteManualImages(doc ast.Node, dir string) {
	for _, n := range descendants(doc) {
		image, is := n.(*ast.Image)
		if !is {
			continue
		}
		file := path.Join(dir, string(image.Destination))
		image.Destination = []byte(manualPath + file)
		image.SetAttributeString("loading", "lazy")
		data, _ := docs.Pages.ReadFile(file) // browsers show the alt text of a missing image
		if size, err := png.DecodeConfig(bytes.NewReader(data)); err == nil {
			image.SetAttributeString("width", strconv.Itoa(size.Width))
			image.SetAttributeString("height", strconv.Itoa(size.Height))
		}
	}
}
