package webui

import (
	"embed"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"mime"
	"path"
	"strings"

	"github.com/gofiber/fiber/v2"

	"kiosc/manager/web/compress"
)

// The built assets. The folder always has a placeholder, so that Kiosc compiles before they were built.
//
//go:embed all:assets/dist
var embedded embed.FS

// assets are the addresses of the built files, each with a hash of its content in its name.
type assets struct {
	// Built is false where the front end was not built; then the rest is empty.
	Built                               bool
	Script, Shared, Style, Theme, Icons string
	// Of the bar above apps.
	BarScript, BarStyle string

	files map[string]asset
}

// asset is one file as sent.
type asset struct {
	kind   string // content type
	body   []byte
	packed map[string][]byte // by the names of the forms that save something
}

// loadAssets reads what the build left in assets/dist.
func loadAssets(from fs.FS) (*assets, error) {
	const dir = "assets/dist"
	raw, err := fs.ReadFile(from, dir+"/manifest.json")
	if errors.Is(err, fs.ErrNotExist) {
		return &assets{}, nil
	}
	if err != nil {
		return nil, fmt.Errorf("reading the assets: %w", err)
	}
	var names map[string]string
	if err := json.Unmarshal(raw, &names); err != nil {
		return nil, fmt.Errorf("reading the assets' manifest: %w", err)
	}
	at := func(source string) string { return "/static/" + names[source] }
	a := &assets{Built: true, files: make(map[string]asset), Script: at("app.js"), Shared: at("shared.js"),
		Style: at("app.css"), Theme: at("theme.js"), Icons: at("icons.svg"),
		BarScript: at("bar.js"), BarStyle: at("bar.css")}
	for _, name := range names {
		body, err := fs.ReadFile(from, dir+"/"+name)
		if err != nil {
			return nil, fmt.Errorf("the assets are incomplete; rebuild them with make assets: %w", err)
		}
		file := asset{kind: mime.TypeByExtension(path.Ext(name)), body: body, packed: make(map[string][]byte)}
		for form, ending := range map[string]string{compress.Brotli: ".br", compress.Gzip: ".gz"} {
			if packed, err := fs.ReadFile(from, dir+"/"+name+ending); err == nil {
				file.packed[form] = packed
			}
		}
		a.files[name] = file
	}
	return a, nil
}

func (ui *UI) registerStatic(app *fiber.App) {
	app.Get("/static/:name", ui.static)
}

// static serves a built file or a part of the branding. Its name changes with its content, so browsers may keep it for ever.
func (ui *UI) static(c *fiber.Ctx) error {
	file, ok := ui.assets.files[c.Params("name")]
	switch kind, version, _ := strings.Cut(c.Params("name"), "-"); kind {
	case "logo":
		file, ok = ui.staticLogo(version)
	case "accent":
		file, ok = staticAccent(version)
	}
	if !ok {
		ui.headers(c)
		return ui.fail(c, errNoPage)
	}
	c.Set(fiber.HeaderCacheControl, "public, max-age=31536000, immutable")
	c.Set(fiber.HeaderContentType, file.kind)
	c.Set(fiber.HeaderXContentTypeOptions, "nosniff")
	c.Vary(fiber.HeaderAcceptEncoding)
	form := compress.Choose(c.Get(fiber.HeaderAcceptEncoding), compress.Brotli, compress.Gzip)
	if packed, ok := file.packed[form]; ok {
		c.Set(fiber.HeaderContentEncoding, form)
		return c.Send(packed)
	}
	return c.Send(file.body)
}
