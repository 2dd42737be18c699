package snapshots

import (
	"context"
	"crypto/rand"
	"crypto/subtle"
	"errors"
	"io"
	"log"
	"net"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/net/netutil"

	"kiosc/cluster/human"
	"kiosc/cluster/msg"
	"kiosc/cluster/transfer"
)

const (
	// maxConnections is well above the five that restic uses.
	maxConnections = 16
	maxHeader      = 8 << 10
	// maxOutput is how much of restic's error output is kept, from its end.
	maxOutput = 600
)

// serveOn serves HTTP until the listener is closed, and then waits for the requests in progress.
func serveOn(ctx context.Context, listener net.Listener, h http.Handler) {
	var connections sync.WaitGroup
	defer connections.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	server := http.Server{
		Handler:        h,
		MaxHeaderBytes: maxHeader,
		BaseContext:    func(net.Listener) context.Context { return ctx },
		ErrorLog:       log.New(io.Discard, "", 0),
		ConnState: func(_ net.Conn, state http.ConnState) {
			switch state {
			case http.StateNew:
				connections.Add(1)
			case http.StateClosed:
				connections.Done()
			}
		},
	}
	defer server.Close()
	_ = server.Serve(netutil.LimitListener(listener, maxConnections)) // the client's result has the cause
}

// run runs a job on a Docker host, and serves the repository on its data stream.
func (s *server) run(ctx context.Context, hosts transfer.Runner, node string, call transfer.Call) error {
	ctx, s.fail = context.WithCancelCause(ctx)
	defer s.fail(nil)
	var opened atomic.Bool
	call.Stream = func(ctx context.Context, stream *transfer.Stream) error {
		if opened.Swap(true) {
			return errors.New("the agent has opened a second stream")
		}
		session := transfer.RepositorySession(stream, true)
		defer session.Close()
		serveOn(ctx, session, s)
		return nil
	}
	err := hosts.Run(ctx, node, call)
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return err
}

// repositoryError is a failure that is due to the content of a repository, and not to the store.
type repositoryError struct{ text msg.Text }

func (e *repositoryError) Error() string  { return e.text.String() }
func (e *repositoryError) Text() msg.Text { return e.text }

func errMissing(key string) error {
	return &repositoryError{msg.New("the file %s is missing from the content store", key)}
}

// restic runs restic on this manager. It reaches the repository on a loopback port, with a one-time password.
func (r *repository) restic(ctx context.Context, a access, args ...string) error {
	return r.resticTo(ctx, a, nil, args...)
}

// resticTo is restic with a writer for its standard output, which is optional.
func (r *repository) resticTo(ctx context.Context, a access, stdout io.Writer, args ...string) error {
	program, err := findRestic()
	if err != nil {
		return err
	}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return err
	}
	s, token := newServer(r, a), rand.Text()
	ctx, s.fail = context.WithCancelCause(ctx)
	defer s.fail(nil)
	var serving sync.WaitGroup
	defer serving.Wait()
	defer listener.Close()
	serving.Go(func() {
		serveOn(ctx, listener, http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
			if _, given, _ := req.BasicAuth(); subtle.ConstantTimeCompare([]byte(given), []byte(token)) != 1 {
				w.Header().Set("Connection", "close")
				w.WriteHeader(http.StatusUnauthorized)
				return
			}
			s.ServeHTTP(w, req)
		}))
	})
	var output tail
	cmd := exec.CommandContext(ctx, program, append([]string{"--no-cache", "--quiet"}, args...)...)
	cmd.Env = []string{
		"RESTIC_REPOSITORY=rest:http://kiosc:" + token + "@" + listener.Addr().String() + "/",
		"RESTIC_PASSWORD=" + r.password,
		"TMPDIR=" + os.TempDir(),
		"GOMAXPROCS=2", // the manager needs the rest
	}
	cmd.Stdout, cmd.Stderr = stdout, &output
	if stdout == nil { // otherwise, the delay would cut off the output for a slow reader
		cmd.WaitDelay = time.Second
	}
	var exit *exec.ExitError
	switch err := cmd.Run(); {
	case err != nil && ctx.Err() != nil:
		return context.Cause(ctx)
	case errors.As(err, &exit) && exit.Exited():
		said := strings.Join(strings.Fields(human.Sanitize(string(output))), " ")
		return &repositoryError{msg.New("restic %s failed: %s", args[0], said)}
	default:
		return err
	}
}

// tail keeps the last maxOutput bytes.
type tail []byte

func (t *tail) Write(p []byte) (int, error) {
	*t = append(*t, p...)
	*t = (*t)[max(0, len(*t)-maxOutput):]
	return len(p), nil
}
