package webui

import (
	"bytes"
	"encoding/json"
	"html/template"
	"regexp"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"kiosc/cluster/state"
	"kiosc/manager/service/apps"
)

// logLines are lines of a log as HTML, each an element of its own. What was searched for is marked; else the lines have
// the colours that the app has given them. The time of a line leads to a page with those around it.
func (ui *UI) logLines(entries []state.LogEntry, found string, at time.Time) []string {
	marked := strings.ToLower(found)
	lines := make([]string, len(entries))
	for i, e := range entries {
		here := !at.IsZero() && !e.Time.Before(at)
		if here {
			at = time.Time{} // the first one only
		}
		lines[i] = ui.logLine(e, marked, here)
	}
	return lines
}

// logHTML is the content of a log box.
func (ui *UI) logHTML(entries []state.LogEntry, f apps.LogFilter) template.HTML {
	return template.HTML(strings.Join(ui.logLines(entries, f.Text, f.At), ""))
}

// jsonOfHTML leaves < and > as they are, which encoding/json would write with six bytes each.
func jsonOfHTML(v any) ([]byte, error) {
	var out bytes.Buffer
	to := json.NewEncoder(&out)
	to.SetEscapeHTML(false)
	err := to.Encode(v)
	return bytes.TrimSpace(out.Bytes()), err
}

func (ui *UI) logLine(e state.LogEntry, marked string, here bool) string {
	var out strings.Builder
	out.WriteString("<span")
	if here {
		out.WriteString(` id="line"`)
	}
	if e.Level == state.Warning || e.Level == state.Severe {
		out.WriteString(` class="log-` + string(e.Level) + `"`)
	}
	message := e.Message()
	head := strings.TrimSuffix(ui.format([]state.LogEntry{e})[0], message)
	// log.ts rewrites this time in the user's zone, from the value in the link.
	shown := e.Time.In(ui.opts.Zone).Format(time.DateTime)
	out.WriteString(`><span class="log-about">[<a tabindex="-1" href="?at=` + strconv.FormatInt(e.Time.UnixNano(), 10) +
		`#line">` + shown + `</a>` + template.HTMLEscapeString(strings.TrimPrefix(head, "["+shown)) + `</span>`)
	if marked != "" {
		writeMarked(&out, message, marked)
	} else {
		writeColoured(&out, message)
	}
	out.WriteString("\n</span>")
	return out.String()
}

func writeMarked(out *strings.Builder, text, marked string) {
	// A case-insensitive regexp would take the product of both lengths. ToLower keeps the number of characters, but not
	// of bytes.
	take := func(lower string) string {
		end := 0
		for range lower {
			_, size := utf8.DecodeRuneInString(text[end:])
			end += size
		}
		piece := text[:end]
		text = text[end:]
		return template.HTMLEscapeString(piece)
	}
	for between := range strings.SplitSeq(strings.ToLower(text), marked) {
		out.WriteString(take(between))
		if text != "" {
			out.WriteString("<mark>" + take(marked) + "</mark>")
		}
	}
}

// colourSequence sets how a terminal shows what follows; its numbers stand between.
var colourSequence = regexp.MustCompile("\x1b\\[([0-9;]*)m")

// writeColoured writes a text with the colours that a terminal would show. Backgrounds are left out, so that everything
// can be read on that of the log.
func writeColoured(out *strings.Builder, text string) {
	var now textStyle
	for text != "" {
		piece, rest := text, ""
		next := colourSequence.FindStringSubmatchIndex(text)
		if next != nil {
			piece, rest = text[:next[0]], text[next[1]:]
		}
		if class := now.class(); class != "" && piece != "" {
			out.WriteString(`<span class="` + class + `">` + template.HTMLEscapeString(piece) + "</span>")
		} else {
			out.WriteString(template.HTMLEscapeString(piece))
		}
		if next != nil {
			now.set(strings.Split(text[next[2]:next[3]], ";"))
		}
		text = rest
	}
}

// textStyle is how a terminal shows text.
type textStyle struct {
	colour int // 1 for red to 7 for white, as their bits are red, green and blue; 8 for black, 0 for none
	bold   bool
}

func (l *textStyle) class() string {
	var classes []string
	if l.colour != 0 {
		classes = append(classes, "log-colour-"+strconv.Itoa(l.colour))
	}
	if l.bold {
		classes = append(classes, "fw-bold")
	}
	return strings.Join(classes, " ")
}

// set takes over the numbers of a sequence: "select graphic rendition" of ECMA-48, and the longer ways to name colours
// that came after it.
func (l *textStyle) set(numbers []string) {
	for i := 0; i < len(numbers); i++ {
		n, _ := strconv.Atoi(numbers[i]) // none is 0
		switch {
		case n == 0:
			*l = textStyle{}
		case n == 1 || n == 22:
			l.bold = n == 1
		case n == 39:
			l.colour = 0
		case 30 <= n && n <= 37:
			l.colour = basic(n - 30)
		case 90 <= n && n <= 97:
			l.colour = basic(n - 90)
		case n == 38 || n == 48:
			colour, used := longColour(numbers[i+1:])
			if n == 38 {
				l.colour = colour
			}
			i += used
		}
	}
}

func basic(n int) int {
	if n == 0 {
		return 8
	}
	return n
}

// longColour reads "5;n", a colour of 256, or "2;r;g;b", and gives the basic one that comes near.
func longColour(numbers []string) (colour, used int) {
	number := func(i int) int {
		if i >= len(numbers) {
			return 0
		}
		n, _ := strconv.Atoi(numbers[i])
		return n
	}
	near := func(r, g, b, most int) int {
		bright := max(r, g, b, most/3)
		bit := func(part, value int) int {
			if part*3 > bright*2 {
				return value
			}
			return 0
		}
		return basic(bit(r, 1) | bit(g, 2) | bit(b, 4))
	}
	switch number(0) {
	case 2:
		return near(number(1), number(2), number(3), 255), 4
	case 5:
		switch n := number(1); {
		case n < 16:
			return basic(n % 8), 2
		case n < 232:
			return near((n-16)/36, (n-16)/6%6, (n-16)%6, 5), 2
		}
		return 7, 2 // a grey
	}
	return 0, 1
}
