package locale

import (
	"embed"
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"sync"
	"time"

	"golang.org/x/text/language"
	"golang.org/x/text/message"
	"golang.org/x/text/message/catalog"

	"kiosc/cluster/msg"
)

//go:embed de
var files embed.FS

// german is loaded on first use, because most commands of the binary do not need it.
var german = sync.OnceValue(func() *translator {
	t := &translator{tag: language.German, date: "02.01.2006", separators: strings.NewReplacer(".", ",", ",", ".")}
	if err := t.load(); err != nil {
		panic(err) // the catalogs are embedded
	}
	return t
})

// translator is the msg.Renderer of a language. It falls back to English for a key that its catalogs lack.
type translator struct {
	msg.English
	tag        language.Tag
	date       string            // layout that replaces time.DateOnly
	separators *strings.Replacer // of numbers

	texts   map[string]string // by key, unformatted
	formats *catalog.Builder
}

func (t *translator) load() error {
	entries, err := files.ReadDir(t.tag.String())
	if err != nil {
		return fmt.Errorf("reading the catalogs: %w", err)
	}
	for _, entry := range entries {
		raw, err := files.ReadFile(t.tag.String() + "/" + entry.Name())
		if err == nil {
			err = json.Unmarshal(raw, &t.texts)
		}
		if err != nil {
			return fmt.Errorf("reading the catalog %s: %w", entry.Name(), err)
		}
	}
	t.formats = catalog.NewBuilder()
	for key, text := range t.texts {
		if err := t.formats.SetString(t.tag, key, text); err != nil {
			return fmt.Errorf("compiling the translation of %q: %w", key, err)
		}
	}
	return nil
}

func (t *translator) Key(key string) string {
	if text := t.texts[key]; text != "" {
		return text
	}
	return key
}

func (t *translator) Format(key string, args []string) string {
	if t.texts[key] == "" { // x/text would use the key as a format, and a key can come from a cookie
		return t.English.Format(key, args)
	}
	values := make([]any, len(args))
	for i, arg := range args {
		values[i] = rendered(arg)
	}
	return message.NewPrinter(t.tag, message.Catalog(t.formats)).Sprintf(key, values...)
}

// rendered is an argument that prints unchanged with any verb. x/text would group the digits of a port or an exit code.
type rendered string

func (r rendered) Format(out fmt.State, _ rune) { io.WriteString(out, string(r)) }

func (t *translator) Number(english string) string { return t.separators.Replace(english) }

func (t *translator) Time(english string) string {
	end := min(len(english), len(time.DateOnly))
	day, err := time.Parse(time.DateOnly, english[:end])
	if err != nil {
		return english
	}
	return day.Format(t.date) + english[end:]
}
