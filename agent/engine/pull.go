package engine

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/docker/docker/api/types/image"
	"github.com/docker/docker/api/types/registry"
	"github.com/docker/docker/pkg/jsonmessage"

	"kiosc/cluster/backoff"
	"kiosc/cluster/wire"
)

// pullIdle ends a pull in which nothing has happened for so long, unless the caller's limit does. A slow pull may take
// as long as it likes.
const pullIdle = 2 * time.Minute

// unpackIdle is the least such limit once all layers are downloaded. Docker 26 reports no progress while it unpacks
// them into the containerd store, which takes minutes for a large image.
const unpackIdle = 15 * time.Minute

// PullProgress is told while an image is pulled.
type PullProgress struct {
	// Line is a new line for the log; empty where only the numbers have moved.
	Line string
	// Percent is of all layers known so far; -1 before any is.
	Percent int
}

// rateLimitDelays precede the retries of a rate-limited pull. They are short, because a pull holds one of the host's
// start slots; the container's own retries cover longer limits.
var rateLimitDelays = []time.Duration{time.Second, 4 * time.Second}

func (e *Engine) pull(ctx context.Context, ref string, login *wire.RegistryLogin, progress func(PullProgress)) error {
	for _, delay := range rateLimitDelays {
		if err := e.pullOnce(ctx, ref, login, progress); !errors.Is(err, errRateLimited) {
			return err
		}
		progress(PullProgress{Line: fmt.Sprintf("Registry rate limit reached. Retrying in %s.", delay), Percent: -1})
		if backoff.Sleep(ctx, delay) != nil {
			return context.Cause(ctx)
		}
	}
	return e.pullOnce(ctx, ref, login, progress)
}

func (e *Engine) pullOnce(ctx context.Context, ref string, login *wire.RegistryLogin,
	progress func(PullProgress)) error {
	auth, err := encodeLogin(login)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	idleAfter := func(limit time.Duration) *time.Timer {
		return time.AfterFunc(limit, func() { cancel(e.judge(ctx, limit, context.DeadlineExceeded, "pulling "+ref)) })
	}
	idle := idleAfter(limitOf(ctx, pullIdle))
	defer func() { idle.Stop() }()
	stream, err := e.docker.ImagePull(ctx, ref, image.PullOptions{RegistryAuth: auth})
	if err != nil {
		return pullError(ctx, ref, login, err)
	}
	defer stream.Close()
	layers := layers{seen: make(map[string]int64), of: make(map[string]*layer), best: -1}
	for decoder := json.NewDecoder(stream); ; {
		var m jsonmessage.JSONMessage
		err := decoder.Decode(&m)
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err == nil && m.Error != nil {
			err = m.Error
		}
		if err != nil {
			return pullError(ctx, ref, login, err)
		}
		if p, changed := layers.take(m); changed {
			limit := limitOf(ctx, pullIdle)
			if layers.unpacking() {
				limit = max(limit, unpackIdle)
			}
			idle.Stop()
			idle = idleAfter(limit)
			progress(p)
		}
	}
}

// encodeLogin is a login as Docker takes it; empty for none.
func encodeLogin(login *wire.RegistryLogin) (string, error) {
	if login == nil {
		return "", nil
	}
	auth, err := registry.EncodeAuthConfig(registry.AuthConfig{
		Username:      login.User,
		Password:      login.Password,
		ServerAddress: login.Host,
	})
	if err != nil {
		return "", fmt.Errorf("encoding the credentials for the registry %s: %w", login.Host, err)
	}
	return auth, nil
}

// layers adds up what Docker says of each.
type layers struct {
	seen map[string]int64  // the latest byte count of each line
	of   map[string]*layer // by id, without those that were there before
	best int               // the highest percentage told, so that it never goes back
}

// layer is how far one layer is.
type layer struct {
	there, size int64 // bytes; size is 0 as long as it isn't known
	downloaded  bool
	unpacked    bool
}

// unpackShare is the share of the work, in percent, that comes after a layer was fetched.
const unpackShare = 10

// take reports whether a message is progress. The containerd store repeats its messages while a pull is stalled.
func (l *layers) take(m jsonmessage.JSONMessage) (p PullProgress, changed bool) {
	var current int64
	if m.Progress != nil {
		current = m.Progress.Current
	}
	line := strings.TrimSpace(m.ID + " " + m.Status)
	if before, seen := l.seen[line]; !seen {
		p.Line = line
	} else if before == current {
		return p, false
	}
	l.seen[line] = current
	at := l.of[m.ID]
	if m.Status == "Pulling fs layer" {
		at = &layer{}
		l.of[m.ID] = at
	}
	if at != nil {
		at.take(m)
	}
	l.best = max(l.best, l.percent())
	p.Percent = l.best
	return p, true
}

func (l *layer) take(m jsonmessage.JSONMessage) {
	switch m.Status {
	case "Downloading":
		l.downloaded = false
		if m.Progress != nil && m.Progress.Total > 0 {
			l.there, l.size = m.Progress.Current, m.Progress.Total
		}
	case "Already exists", "Verifying Checksum", "Download complete", "Extracting", "Pull complete":
		l.size = max(l.size, 1) // one so small that it was never seen on its way
		l.there, l.downloaded = l.size, true
		l.unpacked = m.Status == "Pull complete"
	}
}

// unpacking reports whether the pull no longer waits for the registry.
func (l *layers) unpacking() bool {
	for _, one := range l.of {
		if !one.downloaded {
			return false
		}
	}
	return len(l.of) > 0
}

// percent counts a layer whose size isn't known yet as large as the others are on average; -1 as long as nothing is
// known.
func (l *layers) percent() int {
	var known, bytes int64
	for _, one := range l.of {
		if one.size > 0 {
			known, bytes = known+1, bytes+one.size
		}
	}
	if known == 0 {
		return -1
	}
	var done, all float64
	for _, one := range l.of {
		size := float64(one.size)
		if one.size == 0 {
			size = float64(bytes) / float64(known)
		}
		all += size
		done += float64(one.there) * (100 - unpackShare)
		if one.unpacked {
			done += size * unpackShare
		}
	}
	return int(done / all)
}
