// Package docs is the manual, as the program itself shows it on its pages.
package docs

import "embed"

// Pages are the manual's Markdown files and images, and the internals that it links to.
//
//go:embed *.md images/*.png internals/*.md internals/decisions/*.md
var Pages embed.FS
