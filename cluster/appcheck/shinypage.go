package appcheck

import (
	"bytes"
	"cmp"
	"math"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/net/html"
)

// maxElements bounds the memory and time that a page costs.
const maxElements = 100_000

var (
	// stockScript matches the scripts of Shiny itself, whose inputs readShinyPage knows.
	stockScript = regexp.MustCompile(`(^|/)(jquery|shiny|bootstrap(\.bundle|-datepicker|-accessibility)?|` +
		`ion\.rangeSlider|strftime|selectize(-plugin-a11y)?|jquery\.dataTables|dataTables\.bootstrap|` +
		`transition|tabs|bs3compat)([.-]min)?\.js$`)
	shinyOutput = regexp.MustCompile(`\b(shiny-[a-z-]+-output|html-widget-output)\b`)
	undisplayed = regexp.MustCompile(`display:\s*none`)
)

// shinyPage has what a browser sends when it opens a session.
type shinyPage struct {
	inputs map[string]any
	// complete means that the page has no script that could send other inputs.
	complete bool
}

func readShinyPage(body []byte, at *url.URL) shinyPage {
	p := shinyPage{complete: len(body) < maxPage, inputs: map[string]any{
		".clientdata_url_protocol":     at.Scheme + ":",
		".clientdata_url_hostname":     at.Hostname(),
		".clientdata_url_port":         at.Port(),
		".clientdata_url_pathname":     at.Path,
		".clientdata_url_search":       strings.TrimSuffix("?"+at.RawQuery, "?"),
		".clientdata_url_hash_initial": "",
		".clientdata_url_hash":         "",
		".clientdata_pixelratio":       1,
		".clientdata_singletons":       "",
	}}
	if bytes.Count(body, []byte("<")) <= 2*maxElements {
		if root, err := html.Parse(bytes.NewReader(body)); err == nil { // it limits the depth
			p.walk(element{root}, false)
			return p
		}
	}
	p.complete = false
	return p
}

func (p *shinyPage) walk(e element, hidden bool) {
	hidden = hidden || e.hides()
	switch id := cmp.Or(e.attr("data-input-id"), e.attr("id"), e.attr("name")); {
	case e.Data == "script":
		p.complete = p.complete && e.isStockScript()
	case id == "":
	case shinyOutput.MatchString(e.attr("class")):
		prefix := ".clientdata_output_" + id
		p.inputs[prefix+"_hidden"] = hidden
		p.inputs[prefix+"_width"], p.inputs[prefix+"_height"] = 800, 400
	default:
		if kind, value, ok := e.input(); ok {
			p.inputs[id+kind] = value
			return // also keeps nested inputs from costing quadratic time
		}
	}
	for _, a := range e.Attr {
		p.complete = p.complete && a.Key != "onload"
	}
	for child := range e.ChildNodes() {
		if child.Type == html.ElementNode {
			p.walk(element{child}, hidden)
		}
	}
}

type element struct{ *html.Node }

func (e element) lookup(name string) (string, bool) {
	for _, a := range e.Attr {
		if a.Key == name {
			return a.Val, true
		}
	}
	return "", false
}

func (e element) attr(name string) string {
	value, _ := e.lookup(name)
	return value
}

func (e element) has(name string) bool {
	_, ok := e.lookup(name)
	return ok
}

func (e element) is(class string) bool {
	return slices.Contains(strings.Fields(e.attr("class")), class)
}

func (e element) text() string {
	if e.FirstChild == nil {
		return ""
	}
	return e.FirstChild.Data
}

// all returns the descendants with a tag name.
func (e element) all(tag string) (found []element) {
	for n := range e.Descendants() {
		if n.Type == html.ElementNode && n.Data == tag {
			found = append(found, element{n})
		}
	}
	return found
}

// hides reports whether the element may be invisible at first. Shiny does not calculate the outputs in it.
func (e element) hides() bool {
	return e.is("tab-pane") && !e.is("active") || e.is("collapse") && !e.is("in") && !e.is("show") || e.is("modal") ||
		e.is("shinyjs-hide") || e.has("data-display-if") || e.has("hidden") || undisplayed.MatchString(e.attr("style"))
}

func (e element) isStockScript() bool {
	if source, ok := e.lookup("src"); ok {
		return stockScript.MatchString(source)
	}
	return strings.HasPrefix(e.attr("type"), "application/") && e.attr("type") != "application/javascript" ||
		!strings.Contains(e.text(), "Shiny") && !strings.Contains(e.text(), "$(")
}

// input returns the initial value of one of Shiny's inputs, and the suffix that selects its handler on the server.
func (e element) input() (kind string, value any, ok bool) {
	switch {
	case e.is("action-button"):
		return ":shiny.action", 0, true
	case e.is("js-range-slider"):
		kind, value = e.slider()
		return kind, value, true
	case e.is("shiny-date-input"), e.is("shiny-date-range-input"):
		var dates []any
		for _, field := range e.all("input") {
			dates = append(dates, field.initialDate())
		}
		return ":shiny.date", single(dates, e.is("shiny-date-input")), true
	case e.is("shiny-input-checkboxgroup"), e.is("shiny-input-radiogroup"):
		return "", single(marked(e.all("input"), "checked"), e.is("shiny-input-radiogroup")), true
	case e.is("shiny-tab-input"):
		return "", e.activeTab(), true
	case e.Data == "select":
		kind, value = e.selection()
		return kind, value, true
	case e.Data == "textarea":
		return "", e.text(), true
	case e.Data == "input":
		return e.field()
	}
	return "", nil, false
}

func (e element) field() (kind string, value any, ok bool) {
	switch e.attr("type") {
	case "text", "search", "url", "email":
		return "", e.attr("value"), true
	case "password":
		return ":shiny.password", e.attr("value"), true
	case "checkbox":
		return "", e.has("checked"), true
	case "number":
		return ":shiny.number", number(e.attr("value")), true
	case "file":
		return ":shiny.file", nil, true
	}
	return "", nil, false
}

func number(text string) any {
	n, err := strconv.ParseFloat(strings.TrimSpace(text), 64)
	if err != nil || math.IsNaN(n) || math.IsInf(n, 0) {
		return nil
	}
	return n
}

func (e element) initialDate() any {
	if date := e.attr("data-initial-date"); date != "" {
		return date
	}
	return time.Now().Format(time.DateOnly)
}

func (e element) slider() (kind string, value any) {
	ends := []any{number(e.attr("data-from")), number(e.attr("data-to"))}
	unit := e.attr("data-data-type")
	for i, end := range ends {
		switch ms, ok := end.(float64); {
		case ok && unit == "date":
			kind, ends[i] = ":shiny.date", time.UnixMilli(int64(ms)).UTC().Format(time.DateOnly)
		case ok && unit == "datetime":
			kind, ends[i] = ":shiny.datetime", ms/1000
		}
	}
	return kind, single(ends, e.attr("data-type") != "double")
}

func (e element) selection() (kind string, value any) {
	options, multiple := e.all("option"), e.has("multiple")
	chosen := marked(options, "selected")
	if len(chosen) == 0 && !multiple && len(options) > 0 {
		chosen = []any{options[0].value()}
	}
	if len(options) == 0 && !multiple && e.selectized() {
		chosen = []any{""}
	}
	switch {
	case e.is("symbol") && multiple:
		kind = ":shiny.symbolList"
	case e.is("symbol"):
		kind = ":shiny.symbol"
	}
	return kind, single(chosen, !multiple)
}

// selectized reports whether the configuration of selectize.js follows a select element.
func (e element) selectized() bool {
	next := e.NextSibling
	if next != nil && next.Type == html.TextNode {
		next = next.NextSibling
	}
	return next != nil && element{next}.has("data-for")
}

func (e element) value() string {
	if value, ok := e.lookup("value"); ok {
		return value
	}
	return strings.TrimSpace(e.text())
}

func (e element) activeTab() any {
	for _, link := range e.all("a") {
		if (link.is("active") || element{link.Parent}.is("active")) && !link.is("dropdown-toggle") {
			return cmp.Or(link.attr("data-value"), strings.TrimSpace(link.text()))
		}
	}
	return nil
}

// marked returns the values of the elements that have an attribute.
func marked(elements []element, attribute string) (values []any) {
	for _, e := range elements {
		if e.has(attribute) {
			values = append(values, e.value())
		}
	}
	return values
}

// single returns the first value if only one is allowed. No value is nil.
func single(values []any, onlyOne bool) any {
	switch {
	case len(values) == 0:
		return nil
	case onlyOne:
		return values[0]
	}
	return values
}
