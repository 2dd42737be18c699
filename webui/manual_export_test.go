package webui

import (
	"github.com/yuin/goldmark"
	"github.com/yuin/goldmark/text"
)

// MovedManualPages are the manual's redirects.
var MovedManualPages = movedManualPages

// ManualSearchText returns the text that the search sees in the first section of a page.
func ManualSearchText(page string) string {
	source := []byte(page)
	return splitSections(goldmark.DefaultParser().Parse(text.NewReader(source)), source, manualPath)[0].text
}
