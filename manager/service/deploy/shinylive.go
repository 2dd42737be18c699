package deploy

import (
	"path"
	"slices"

	"kiosc/cluster/bundle"
	"kiosc/cluster/msg"
	"kiosc/cluster/spec"
)

// shinyliveWarnings warns about Shinylive's service worker, which is in exports and in Quarto sites. Chromium requests
// the script of a module worker without cookies, so the proxy refuses it. Only the static server adapts the loader.
func shinyliveWarnings(s spec.Spec, index bundle.Index) []msg.Text {
	has := func(name string) bool {
		return slices.ContainsFunc(index, func(f bundle.File) bool { return path.Base(f.Path) == name })
	}
	if !has("shinylive-sw.js") || s.Image() == spec.StaticImage && has("load-shinylive-sw.js") {
		return nil
	}
	return []msg.Text{"Shinylive does not start in Chrome and Edge unless its pages register a classic service " +
		"worker. If you have not done so, add the script from the manual's section on Shinylive."}
}
