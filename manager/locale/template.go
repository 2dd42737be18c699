package locale

import (
	"regexp"
	"strings"
	"unicode/utf8"
)

// Template translates the source of an HTML template, whose texts and attributes for people stand in it in English.
// Actions are part of the text around them, so that a translation may put them elsewhere, and so are links and words
// that are stressed in the midst of a text.
func (l Language) Template(source string) string {
	if l != German {
		return source
	}
	return translated(source, func(text string) string { return german().texts[text] })
}

// TemplateTexts are the texts of a template as the catalogue has them.
func TemplateTexts(source string) (texts []string) {
	translated(source, func(text string) string {
		texts = append(texts, text)
		return ""
	})
	return texts
}

// translated replaces the texts for which there is a translation.
func translated(source string, translate func(string) string) string {
	h := hide(source)
	h.text = h.replace(h.text, translate)
	h.text = tag.ReplaceAllStringFunc(h.text, func(tag string) string {
		return shown.ReplaceAllStringFunc(tag, func(attribute string) string {
			from := strings.IndexByte(attribute, '"') + 1
			return attribute[:from] + h.replace(attribute[from:len(attribute)-1], translate) + `"`
		})
	})
	return h.show(h.text)
}

var (
	action = regexp.MustCompile(`(?s)\{\{.*?\}\}`)
	tag    = regexp.MustCompile(`<[^>]*>`)
	// shown are the attributes that people see or hear.
	shown  = regexp.MustCompile(`\s(?:title|aria-label|placeholder|alt|data-label|data-empty)="[^"]*"`)
	spaces = regexp.MustCompile(`\s+`)
)

// hidden is a template with one rune of Unicode's private use in place of each action, so that nothing in an action
// looks like text or like a tag.
type hidden struct {
	text    string
	actions []string
}

const firstHidden = '\uE000'

func hide(source string) *hidden {
	h := new(hidden)
	h.text = action.ReplaceAllStringFunc(source, func(action string) string {
		h.actions = append(h.actions, action)
		return string(firstHidden + rune(len(h.actions)-1))
	})
	return h
}

// action is the action that a text begins with; empty for none.
func (h *hidden) action(text string) string {
	r, _ := utf8.DecodeRuneInString(text)
	if r >= firstHidden && int(r-firstHidden) < len(h.actions) {
		return h.actions[r-firstHidden]
	}
	return ""
}

func (h *hidden) show(text string) string {
	var out strings.Builder
	for i, r := range text {
		if action := h.action(text[i:]); action != "" {
			out.WriteString(action)
		} else {
			out.WriteRune(r)
		}
	}
	return out.String()
}

// replace translates the texts in a part of the template, without those of attributes.
func (h *hidden) replace(part string, translate func(string) string) string {
	var out strings.Builder
	at := 0
	for _, run := range runs(h, part) {
		out.WriteString(part[at:run.from])
		at = run.from
		if own := translate(h.show(spaces.ReplaceAllString(part[run.from:run.to], " "))); own != "" {
			out.WriteString(own)
			at = run.to
		}
	}
	return out.String() + part[at:]
}
