package cli

import (
	"bufio"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"kiosc/cluster/msg"
	"kiosc/cluster/notation"
	"kiosc/cluster/textfile"
)

// readText reads a text file, or standard input for "-".
func readText(cmd *cobra.Command, file string) ([]byte, error) {
	if file != "-" {
		return textfile.Read(file)
	}
	raw, err := io.ReadAll(cmd.InOrStdin())
	if err != nil {
		return nil, err
	}
	return textfile.Decode(raw)
}

// maxSecretLine is longer than any secret that a manager accepts, in bytes.
const maxSecretLine = 64 << 10

// readSecretLine reads a password or another secret from the first line of standard input.
func readSecretLine(cmd *cobra.Command) (string, error) {
	line, err := bufio.NewReaderSize(textfile.NewReader(cmd.InOrStdin()), maxSecretLine).ReadSlice('\n')
	switch {
	case err == bufio.ErrBufferFull:
		return "", wrongUsage("the first line of standard input is too long")
	case err != nil && err != io.EOF:
		return "", err
	}
	secret := strings.TrimSuffix(string(line), "\n")
	if secret == "{" { // as in the key of a Google service account
		return "", wrongUsage("standard input is multiline JSON; convert it to one line, for example with jq -c")
	}
	if notation.Untypable(secret) {
		printWarning(cmd, "Standard input"+notation.UntypableWarning)
	}
	return secret, nil
}

// notationFlag is a pflag.Value that accepts the same notation as forms and settings.
type notationFlag[T ~int | ~int64] struct {
	to       *T
	kind     string
	expected string
	parse    func(string) (T, error)
}

func duration(to *time.Duration, byDefault time.Duration) *notationFlag[time.Duration] {
	*to = byDefault
	return &notationFlag[time.Duration]{to, "duration", "use a duration such as 90s, 8h or 7d",
		func(text string) (time.Duration, error) { return notation.Duration(text, 0) }}
}

func wholeDays(to *int, byDefault int) *notationFlag[int] {
	*to = byDefault
	return &notationFlag[int]{to, "int", "use a whole number of days, such as 14 or 2w",
		func(text string) (int, error) { return notation.Count(text, notation.Day) }}
}

func (f *notationFlag[T]) Type() string { return f.kind }

func (f *notationFlag[T]) String() string {
	if *f.to == 0 {
		return "0" // which the help omits as a default
	}
	return fmt.Sprint(*f.to)
}

func (f *notationFlag[T]) Set(text string) (err error) {
	if *f.to, err = f.parse(text); err != nil {
		return msg.Error(notation.Explain(err, msg.Verbatim(f.expected)))
	}
	return nil
}

// dashHint names a likely cause of a failure: an option that was pasted from a document has become an argument.
func dashHint(args []string) string {
	i := slices.IndexFunc(args, notation.StartsWithDash)
	if i < 0 {
		return ""
	}
	name, _, _ := strings.Cut(args[i], "=") // the value may be a secret
	return fmt.Sprintf("\n  %q starts with a typographic dash. If it is a flag, retype the hyphens.", name)
}
