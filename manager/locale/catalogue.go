package locale

import (
	"cmp"
	"embed"
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
	"unicode"
	"unicode/utf8"
)

//go:embed de
var files embed.FS

// german is read when somebody first wants it: most commands of the program have no use for it.
var german = sync.OnceValue(func() *catalogue {
	c, err := load("de")
	if err != nil {
		panic(err) // the program was built with it
	}
	return c
})

// catalogue is what is known of a language.
type catalogue struct {
	// whole are the texts as they stand in the files, by the English ones.
	whole map[string]string
	// patterns are those that have values in them, the longest first: of several that fit, it says the most.
	patterns []pattern

	// found are texts with values that were looked up before: lists that follow the state say the same all the time.
	mu    sync.RWMutex
	found map[string]string
}

// maxFound is how many texts are remembered, and maxLength how long one may be, in bytes.
const (
	maxFound  = 4096
	maxLength = 1000
)

// text translates a text, which may have values in it, or be several that are known one by one.
func (c *catalogue) text(english string) string {
	if own := c.whole[english]; own != "" {
		return own
	}
	c.mu.RLock()
	own, known := c.found[english]
	c.mu.RUnlock()
	if known {
		return own
	}
	own = (&translation{catalogue: c, budget: maxWork}).sentences(english)
	if len(english) <= maxLength {
		c.mu.Lock()
		if len(c.found) >= maxFound {
			clear(c.found)
		}
		c.found[strings.Clone(english)] = own
		c.mu.Unlock()
	}
	return own
}

// translation is the work on one text. Values in it come from users and are translated recursively, which would take
// exponential time without a budget. What remains when the budget is spent stays in English.
type translation struct {
	*catalogue
	budget int
}

// Each search of the patterns costs the length of its text plus searchCost, out of maxWork.
const (
	maxWork    = 128 << 10
	searchCost = 100
)

func load(dir string) (*catalogue, error) {
	entries, err := files.ReadDir(dir)
	if err != nil {
		return nil, fmt.Errorf("reading the translations: %w", err)
	}
	c := &catalogue{whole: make(map[string]string), found: make(map[string]string)}
	for _, entry := range entries {
		raw, err := files.ReadFile(dir + "/" + entry.Name())
		if err != nil {
			return nil, fmt.Errorf("reading the translations: %w", err)
		}
		var texts map[string]string
		if err := json.Unmarshal(raw, &texts); err != nil {
			return nil, fmt.Errorf("reading the translations in %s: %w", entry.Name(), err)
		}
		for english, own := range texts {
			if own != "" {
				c.whole[english] = own
			}
		}
	}
	for english, own := range c.whole {
		if placeholder.MatchString(english) {
			c.patterns = append(c.patterns, newPattern(english, own))
		}
	}
	slices.SortFunc(c.patterns, func(a, b pattern) int {
		return cmp.Or(b.letters-a.letters, strings.Compare(a.begin, b.begin), strings.Compare(a.own, b.own))
	})
	return c, nil
}

// placeholder is where a text has a value: %s for any and %d for whole numbers, which are written as the language does.
// A translation may name the place of the value, as in %[2]s. It has %w where the value is a text of Kiosc's, too, such
// as a state or a role, and %f where it is a date or a number with a fraction.
var placeholder = regexp.MustCompile(`%(?:\[(\d)\])?([sqvdfw])`)

// pattern finds a text that was made with values.
type pattern struct {
	begin, end string
	longest    string // of the parts before values; a text without it needs no regexp
	form       *regexp.Regexp
	own        string
	letters    int // of a text that are the pattern's own
}

func newPattern(english, own string) pattern {
	places := placeholder.FindAllStringSubmatchIndex(english, -1)
	p := pattern{own: own}
	form, from := "(?s)^", 0
	for _, at := range places {
		words := strings.ReplaceAll(english[from:at[0]], "%%", "%")
		if from == 0 {
			p.begin = words
		}
		if len(words) > len(p.longest) {
			p.longest = words
		}
		form += regexp.QuoteMeta(words)
		switch english[at[4]:at[5]] {
		case "d":
			form += `(-?[\d,]+(?:\.\d+)?)`
		default:
			form += "(.+?)"
		}
		p.letters, from = p.letters+len(words), at[1]
	}
	p.end = strings.ReplaceAll(english[from:], "%%", "%")
	p.letters += len(p.end)
	p.form = regexp.MustCompile(form + regexp.QuoteMeta(p.end) + "$")
	return p
}

// separators are those of numbers, the other way round than in English.
var separators = strings.NewReplacer(".", ",", ",", ".")

// amount is a number with its unit as package human writes it: a size, a rate, CPUs or how long something took.
var amount = regexp.MustCompile(`^(< )?[\d.]+ ([KMGTPE]?i?B|[kMGT]?B/s|CPUs?|h|min|s|ms)( \d+ (min|s))?$`)

var fraction = regexp.MustCompile(`^\d+\.\d+$`)

// written is a day, a time or a number as the language writes it.
func written(text string) string {
	if fraction.MatchString(text) || amount.MatchString(text) {
		return separators.Replace(text)
	}
	for _, clock := range []string{"", " 15:04", " 15:04:05", " 15:04 MST", " 15:04:05 MST"} {
		if at, err := time.Parse(time.DateOnly+clock, text); err == nil {
			return at.Format("02.01.2006" + clock)
		}
	}
	return text
}

// fill translates a text that the pattern fits; "" where it doesn't. Values that are in the catalogue go through words.
func (p pattern) fill(english string, words func(string) string) string {
	if !strings.HasPrefix(english, p.begin) || !strings.HasSuffix(english, p.end) ||
		!strings.Contains(english, p.longest) {
		return ""
	}
	values := p.form.FindStringSubmatch(english)
	if values == nil {
		return ""
	}
	var out strings.Builder
	from, next := 0, 1
	for _, at := range placeholder.FindAllStringSubmatchIndex(p.own, -1) {
		out.WriteString(strings.ReplaceAll(p.own[from:at[0]], "%%", "%"))
		if at[2] >= 0 {
			next, _ = strconv.Atoi(p.own[at[2]:at[3]])
		}
		if next < len(values) {
			text := values[next]
			switch kind := p.own[at[4]:at[5]]; {
			case kind == "w":
				text = words(text)
			case kind == "f":
				text = written(text)
			case kind == "d" || amount.MatchString(text):
				text = separators.Replace(text)
			}
			out.WriteString(text)
		}
		from, next = at[1], next+1
	}
	out.WriteString(strings.ReplaceAll(p.own[from:], "%%", "%"))
	return out.String()
}

// one translates a text that the catalogue has as one, and says how many of its letters are known: 0 for an unknown
// text, which stays. What is a part of sentences in the catalogue, such as the reason of a failure, may be a sentence
// here.
func (c *translation) one(english string) (own string, letters int) {
	own, letters = c.asItIs(english)
	part, ends := strings.CutSuffix(english, ".")
	if !ends || letters == len(english) || !strings.Contains(part, " ") { // one word may be a name
		return own, letters
	}
	if inner, known := c.asItIs(part); known > letters {
		own, letters = upper(inner)+".", known
	}
	return own, letters
}

// upper begins a text with a capital letter.
func upper(text string) string {
	first, size := utf8.DecodeRuneInString(text)
	return string(unicode.ToUpper(first)) + text[size:]
}

func (c *translation) asItIs(english string) (own string, letters int) {
	if own := c.whole[english]; own != "" {
		return own, len(english)
	}
	if c.budget -= len(english) + searchCost; c.budget < 0 {
		return english, 0
	}
	if own := written(english); own != english {
		return own, len(english)
	}
	for _, p := range c.patterns {
		if own := p.fill(english, c.words); own != "" {
			return own, p.letters
		}
	}
	return english, 0
}

// words translates a value, or several with commas or semicolons between, such as names of fields.
func (c *translation) words(english string) string {
	text := strings.TrimSpace(english)
	if own, letters := c.one(text); letters > 0 {
		return strings.Replace(english, text, own, 1)
	}
	for _, between := range []string{"; ", ", "} {
		if first, rest, several := strings.Cut(english, between); several && c.budget > 0 {
			return c.words(first) + between + c.words(rest)
		}
	}
	return english
}

// maxSentences bounds how long a text may be that is looked up sentence by sentence.
const maxSentences = 12

var sentenceEnd = regexp.MustCompile(`[.!?:] `)

// sentences translates what may be several sentences, in the way that knows the most of it.
func (c *translation) sentences(english string) string {
	own, letters := c.one(english)
	ends := sentenceEnd.FindAllStringIndex(english, maxSentences)
	if letters == len(english) || len(ends) == 0 || len(ends) == maxSentences {
		return own
	}
	begins := []int{0}
	for _, at := range ends {
		begins = append(begins, at[1])
	}
	begins = append(begins, len(english)+1)
	type part struct {
		own     string
		letters int
	}
	rest := make([]part, len(begins)) // from each sentence on
	for i := len(begins) - 2; i >= 0; i-- {
		best := part{letters: -1}
		for j := len(begins) - 1; j > i; j-- {
			own, letters := c.one(english[begins[i] : begins[j]-1])
			if letters += rest[j].letters; letters > best.letters {
				if rest[j].own != "" {
					own += " " + rest[j].own
				}
				best = part{own, letters}
			}
		}
		rest[i] = best
	}
	if c.budget < 0 {
		return own
	}
	return rest[0].own
}
