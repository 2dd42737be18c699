package cli

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"os"
	"regexp"
	"strconv"
	"strings"

	"github.com/mattn/go-isatty"
	"github.com/spf13/cobra"

	"kiosc/manager/client"
)

// canAsk reports whether a user sees a question and can respond to it.
func canAsk(cmd *cobra.Command) bool {
	isTerminal := func(stream any) bool {
		if w, ok := stream.(textWriter); ok {
			stream = w.raw
		}
		f, ok := stream.(*os.File)
		return ok && (isatty.IsTerminal(f.Fd()) || isatty.IsCygwinTerminal(f.Fd()))
	}
	return isTerminal(cmd.InOrStdin()) && isTerminal(cmd.ErrOrStderr())
}

// askForApp has no default, because a wrong runtime can publish the source or open a shell. ok is false if the user
// declines.
func askForApp(ctx context.Context, in io.Reader, out io.Writer, refused *client.Error) (_ client.Candidate, ok bool) {
	for _, field := range []string{"runtime", "main_file"} {
		for _, text := range refused.Fields[field] {
			fmt.Fprintln(out, plain(text))
		}
	}
	candidates := refused.Candidates
	for i, c := range candidates {
		name := c.Runtime
		if c.MainFile != nil {
			name = *c.MainFile + " (" + c.Runtime + ")"
		}
		fmt.Fprintf(out, "  %d) %s\n", i+1, plain(name))
	}
	for lines := bufio.NewScanner(in); ; {
		fmt.Fprint(out, "Enter the number of the app to deploy, or nothing to cancel: ")
		read := make(chan bool, 1)
		go func() { read <- lines.Scan() }() // a read from a terminal cannot be canceled, but the process exits then
		select {
		case <-ctx.Done():
		case ok = <-read:
		}
		if !ok || ctx.Err() != nil {
			fmt.Fprintln(out)
			return client.Candidate{}, false
		}
		answer := strings.TrimSpace(lines.Text())
		if answer == "" {
			return client.Candidate{}, false
		}
		if n, err := strconv.Atoi(strings.TrimRight(answer, ").")); err == nil && n >= 1 && n <= len(candidates) {
			fmt.Fprintf(out, "To skip this question, add %s.\n", flagsOf(candidates[n-1]))
			return candidates[n-1], true
		}
	}
}

// flagsOf returns the flags that choose a candidate.
func flagsOf(c client.Candidate) string {
	flags := "--runtime " + shellWord(c.Runtime)
	if c.MainFile != nil {
		flags += " --main-file " + shellWord(*c.MainFile)
	}
	return plain(flags)
}

var unquotedWord = regexp.MustCompile(`^[\pL\pN_./+-]+$`)

func shellWord(word string) string {
	if unquotedWord.MatchString(word) {
		return word
	}
	return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
}
