package locale_test

import (
	"regexp"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
)

var (
	retiredWords = regexp.MustCompile(`(?i)\b(containers?|bundles?|rollouts?|runtimes?)\b`)
	// technicalUses are Docker's own object, template actions, event labels, paths and the names of fields and files.
	technicalUses = regexp.MustCompile(`Docker containers?|\{\{.*?\}\}|\{container\}|/containers/|"(bundle|runtime)"|` +
		`runtime\.txt|Shiny runtime`)
)

// keptKeys may use a retired word.
var keptKeys = []string{
	// REST errors and a log line of the original Kiosc
	"Container Template with this Title already exists.",
	"Container with this Project and Title already exists.",
	"Failed deleting container %s",
	"Syncing last registered container state (%s) with current Docker state (%s)",
}

func TestCatalogs_UseOneVocabulary(t *testing.T) {
	for _, area := range areas {
		if area.name == "released" {
			continue
		}
		file, texts := catalog(t, area.name)
		for key := range texts {
			if !slices.Contains(keptKeys, key) {
				assert.Empty(t, retiredWords.FindString(technicalUses.ReplaceAllString(key, "")),
					"%s: %q: write app, instance, Docker container, code, deployment or template", file, key)
			}
		}
	}
}
