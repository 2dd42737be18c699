package deploy

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"kiosc/cluster/bundle"
)

func TestShinyliveWarnings(t *testing.T) {
	for name, count := range map[string]int{"shinylive-sw.js": 1, "_site/shinylive-sw.js": 1, "sw.js": 0} {
		assert.Len(t, shinyliveWarnings(bundle.Index{{Path: "index.html"}, {Path: name}}), count, name)
	}
}
