package notices

import (
	"regexp"
	"strings"
)

// Chats have no escape for mentions and automatic links, so a zero-width space breaks them.
var (
	chatMarkup = strings.NewReplacer(
		"&", "&amp;", "<", "&lt;", ">", "&gt;",
		`\`, `\\`, "`", "\\`", "*", `\*`, "[", `\[`, "]", `\]`, "~", `\~`, "#", `\#`,
		"@", "@\u200b", "://", ":\u200b//",
	)
	// An underscore between letters is not emphasis, and is common in names.
	chatEmphasis = regexp.MustCompile(`\b_+|_+\b`)
	chatHost     = regexp.MustCompile(`(?i)\b(www\d*)\.`)
	chatControls = regexp.MustCompile(`[\p{Cc}\x{2028}-\x{202e}\x{2066}-\x{2069}]+`)
)

// chatText makes text display literally, on one line, in a chat that renders Markdown and mentions.
func chatText(text string) string {
	text = chatMarkup.Replace(chatControls.ReplaceAllString(text, " "))
	text = chatEmphasis.ReplaceAllStringFunc(text, func(run string) string { return strings.Repeat(`\_`, len(run)) })
	return chatHost.ReplaceAllString(text, "${1}\u200b.")
}
