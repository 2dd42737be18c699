package envbuild

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"kiosc/cluster/environment"
)

const (
	maxTail    = 64 << 10
	maxExcerpt = 1500
	// outputDelay is how long a finished tool's children may keep its output open.
	outputDelay = 5 * time.Second
)

var (
	urlLogin = regexp.MustCompile(`://[^/\s]*@`)
	// channelToken is how Conda channels take a token, and queryToken how GitLab, GitHub and object stores do.
	channelToken = regexp.MustCompile(`(^|/)t/[\w-]{32,}/`)
	queryToken   = regexp.MustCompile(`(?i)([?&][\w-]*(?:token|signature|sig)=)[\w.~%+/=-]+`)
)

// withoutLogins removes the credentials of all URLs in text.
func withoutLogins(text string) string {
	text = channelToken.ReplaceAllString(urlLogin.ReplaceAllString(text, "://"), "$1")
	return queryToken.ReplaceAllString(text, "$1")
}

// excerpt returns the end of a tool's output, for a Failure.
func excerpt(output string) string {
	output = strings.TrimSpace(withoutLogins(output))
	if len(output) > maxExcerpt {
		output = output[len(output)-maxExcerpt:]
		if _, lines, ok := strings.Cut(output, "\n"); ok {
			output = lines
		}
	}
	return strings.ToValidUTF8(output, "")
}

// tail keeps the end of what is written to it.
type tail struct{ data []byte }

func (t *tail) Write(p []byte) (int, error) {
	t.data = append(t.data, p...)
	t.data = t.data[max(0, len(t.data)-maxTail):]
	return len(p), nil
}

// command prepares a program, with variables in addition to the builder's.
func (b *builder) command(ctx context.Context, env []string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, args[0], args[1:]...)
	cmd.Env, cmd.Dir, cmd.WaitDelay = slices.Concat(b.env, env), workDir, outputDelay
	return cmd
}

// activated prepares a program of the environment, which must have been installed.
func (b *builder) activated(ctx context.Context, env []string, args ...string) *exec.Cmd {
	return b.command(ctx, env, append([]string{filepath.Join(prefix, environment.RunFile)}, args...)...)
}

// logged runs a command with its output in the installation's log, and returns the end of that output.
func logged(cmd *exec.Cmd) (string, error) { return runTo(cmd, os.Stdout) }

// quietly is like logged, for an attempt whose failure is no error.
func quietly(cmd *exec.Cmd) (string, error) { return runTo(cmd, io.Discard) }

func runTo(cmd *exec.Cmd, log io.Writer) (string, error) {
	var end tail
	cmd.Stderr = io.MultiWriter(log, &end)
	if cmd.Stdout == nil {
		cmd.Stdout = cmd.Stderr
	}
	if err := cmd.Run(); err != nil {
		return string(end.data), fmt.Errorf("running %s: %w", filepath.Base(cmd.Path), err)
	}
	return string(end.data), nil
}
