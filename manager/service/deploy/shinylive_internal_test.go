package deploy

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"kiosc/cluster/bundle"
	"kiosc/cluster/spec"
)

func TestShinyliveWarnings(t *testing.T) {
	for name, count := range map[string]int{"shinylive-sw.js": 1, "_site/shinylive-sw.js": 1, "sw.js": 0} {
		assert.Len(t, shinyliveWarnings(spec.Spec{}, bundle.Index{{Path: "index.html"}, {Path: name}}), count, name)
	}
	static := spec.Spec{Repository: spec.StaticRepository, Tag: spec.OwnImageTag}
	export := bundle.Index{{Path: "shinylive-sw.js"}, {Path: "shinylive/load-shinylive-sw.js"}}
	assert.Empty(t, shinyliveWarnings(static, export))
	assert.Len(t, shinyliveWarnings(static, export[:1]), 1, "the loader is embedded in a page")
	assert.Len(t, shinyliveWarnings(spec.Spec{Repository: "nginx"}, export), 1)
}
