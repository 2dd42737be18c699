package cli

import (
	"bufio"
	"io"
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

// maxPasswordLine is longer than any password, in bytes.
const maxPasswordLine = 4 << 10

// firstLine reads a password or another secret.
func firstLine(r io.Reader) (string, error) {
	line, err := bufio.NewReader(io.LimitReader(textfile.NewReader(r), maxPasswordLine)).ReadString('\n')
	if err != nil && err != io.EOF {
		return "", err
	}
	return strings.TrimSuffix(line, "\n"), nil
}

// durationFlag is a pflag.Value that accepts the same durations as forms and settings.
type durationFlag time.Duration

func duration(to *time.Duration, byDefault time.Duration) *durationFlag {
	*to = byDefault
	return (*durationFlag)(to)
}

func (f *durationFlag) Type() string { return "duration" }

func (f *durationFlag) String() string {
	if *f == 0 {
		return "0" // which the help omits as a default
	}
	return time.Duration(*f).String()
}

func (f *durationFlag) Set(text string) error {
	d, err := notation.Duration(text, 0)
	if err != nil {
		return msg.Error(notation.Explain(err, msg.Verbatim("use a duration such as 90s, 8h or 7d")))
	}
	*f = durationFlag(d)
	return nil
}
