// Package imagecopy finds images on Docker hosts, and supplies a host with the image that a start needs: from its
// registry, from another host, or from a fallback such as the image archive. It keeps no state.
//
// Invariants:
//   - A copy is identified by wire.CopyTag alone, so it never changes what a name means on a host.
//   - The target verifies a copy against the recorded ID or digest. If that is impossible, the source must be trusted.
//   - An image from a registry is copied only for a project that has already run it.
package imagecopy

import (
	"context"
	"errors"
	"fmt"
	"math"
	"regexp"
	"slices"
	"sync"
	"time"

	"kiosc/cluster/limiter"
	"kiosc/cluster/msg"
	"kiosc/cluster/spec"
	"kiosc/cluster/transfer"
	"kiosc/cluster/wire"
)

const (
	findTimeout = 15 * time.Second
	// These limit the concurrent jobs of a manager.
	maxFinds  = 64
	maxPulls  = 16
	maxCopies = 4
	// maxSources is how many hosts are tried for one copy.
	maxSources = 3
)

// ErrNotFound is the error of a Fallback that does not have the image.
var ErrNotFound = errors.New("the image is not in the archive")

// Fallback loads an image that the node can get neither from its registry nor from another host, with a
// transfer.LoadImage job. It returns the Exact of that job. image.Exact is nil if the name decides, and a Fallback must
// then verify that the project may use the image.
type Fallback func(ctx context.Context, node string, image transfer.Image,
	progress func(transfer.Progress)) (*wire.ExactImage, error)

// Host is a Docker host that runs transfers.
type Host struct {
	ID, Name string
	// Trusted means that the host already runs the project's apps, so a forged image would gain it little.
	Trusted bool
}

// Holder is a host with an image.
type Holder struct {
	Host Host
	transfer.ImageResult
}

// Request asks for an image on a host.
type Request struct {
	transfer.PullImage
	Target Host
	// Sources are the other connected hosts.
	Sources []Host
	// HasRun reports whether the project has run the image with a registry digest.
	HasRun func(digest string) bool
	// Progress must not block. percent is -1 if it is unknown.
	Progress func(text msg.Text, percent int)
}

// Supplied is the result of a Request.
type Supplied struct {
	// Exact is the copied image, and Source where it came from. They are zero if the host needed no copy.
	Exact  *wire.ExactImage
	Source string
	// Pulled is the image if the host needed no copy. It comes from the agent, so check that it is valid.
	Pulled Holder
}

// Supplier is safe for concurrent use.
type Supplier struct {
	runner               transfer.Runner
	fallback             Fallback
	finds, pulls, copies *limiter.Limiter
	loading              *limiter.Limiter // by target and image
}

// New returns a Supplier. fallback is optional.
func New(runner transfer.Runner, fallback Fallback) *Supplier {
	return &Supplier{
		runner:   runner,
		fallback: fallback,
		finds:    limiter.New(maxFinds),
		pulls:    limiter.New(maxPulls),
		copies:   limiter.New(maxCopies),
		loading:  limiter.New(math.MaxInt, 1),
	}
}

var validHash = regexp.MustCompile(`^sha256:[0-9a-f]{64}$`)

// Find returns the hosts that have the exact image or one with its name, in the order of hosts. It skips hosts that do
// not respond in time.
func (s *Supplier) Find(ctx context.Context, image transfer.Image, hosts []Host) []Holder {
	holders := make([]Holder, len(hosts))
	var running sync.WaitGroup
	for i, host := range hosts {
		release, err := s.finds.Wait(ctx)
		if err != nil {
			break
		}
		running.Go(func() {
			defer release()
			ctx, cancel := context.WithTimeout(ctx, findTimeout)
			defer cancel()
			var found transfer.ImageResult
			if s.runner.Run(ctx, host.ID, transfer.Call{Job: transfer.FindImage{Image: image}, Result: &found}) == nil {
				found.ByName = found.ByName || image.Exact == nil
				holders[i] = Holder{host, found}
			}
		})
	}
	running.Wait()
	return slices.DeleteFunc(holders, func(h Holder) bool { return !h.Valid() })
}

// Valid reports whether the host has named an image.
func (h Holder) Valid() bool {
	return validHash.MatchString(h.ID) && (h.Digest == "" || validHash.MatchString(h.Digest))
}

// Ensure makes sure that the target has the image. A host's own build replaces an exact image only if that is nowhere
// to be had.
func (s *Supplier) Ensure(ctx context.Context, r Request) (Supplied, error) {
	// No registry is known to have a local build, and a pull would fetch whatever has its name there.
	var copyErr error
	if x := r.Image.Exact; x != nil && x.Digest == "" {
		var supplied Supplied
		if supplied, copyErr = s.copy(ctx, &r, false); copyErr == nil {
			return supplied, nil
		}
	}
	var failure *transfer.Failure
	pulled := Holder{Host: r.Target}
	switch err := s.pull(ctx, &r, &pulled.ImageResult); {
	case !errors.As(err, &failure):
		return Supplied{Pulled: pulled}, err
	case copyErr != nil && !errors.Is(copyErr, ErrNotFound):
		return Supplied{}, copyErr
	}
	return s.Copy(ctx, r, failure.Text())
}

func (s *Supplier) pull(ctx context.Context, r *Request, result *transfer.ImageResult) error {
	text := msg.New("Pulling image %s on the Docker host %s", r.Image.Name, r.Target.Name)
	r.Progress(text, -1)
	release, err := s.pulls.Wait(ctx)
	if err != nil {
		return err
	}
	defer release()
	return s.runner.Run(ctx, r.Target.ID, transfer.Call{Job: r.PullImage, Result: result,
		Progress: func(p transfer.Progress) { r.Progress(text, Percent(p)) }})
}

// Copy supplies a target that has failed to get the image itself, for the given cause.
func (s *Supplier) Copy(ctx context.Context, r Request, cause msg.Text) (Supplied, error) {
	supplied, err := s.copy(ctx, &r, true)
	switch {
	case err == nil:
		return supplied, nil
	case !errors.Is(err, ErrNotFound) && r.Image.Exact != nil && r.Image.Exact.Pinned &&
		r.Image.PullPolicy == string(spec.PullNever): // as for a pushed image, which the host cannot pull
		cause = msg.New("the image %s is not on this Docker host; %s", r.Image.Name, err)
	case !errors.Is(err, ErrNotFound):
		cause = msg.New("%s; %s", cause, err)
	case r.Image.Exact != nil && len(r.Sources) > 0:
		cause = msg.New("%s; no other connected Docker host has the image", cause)
	}
	return Supplied{}, msg.Error(cause)
}

// copy tries the hosts with the exact image, then the fallback, then the hosts with an image of that name.
func (s *Supplier) copy(ctx context.Context, r *Request, byName bool) (Supplied, error) {
	release, err := s.lock(ctx, r)
	if err != nil {
		return Supplied{}, err
	}
	defer release()
	holders := s.Find(ctx, r.Image, append([]Host{r.Target}, r.Sources...))
	exact := slices.DeleteFunc(slices.Clone(holders), func(h Holder) bool {
		return h.ByName || h.Foreign && !h.Host.Trusted
	})
	supplied, err := s.copyFrom(ctx, r, exact)
	if err != nil && s.fallback != nil {
		var fallbackErr error
		supplied.Source = "the image archive"
		supplied.Exact, fallbackErr = s.fallback(ctx, r.Target.ID, r.Image, func(p transfer.Progress) {
			r.Progress(msg.New("Loading image %s from the image archive", r.Image.Name), Percent(p))
		})
		if fallbackErr == nil || errors.Is(err, ErrNotFound) {
			err = fallbackErr
		}
	}
	if !byName || !errors.Is(err, ErrNotFound) {
		return supplied, err
	}
	return s.copyFrom(ctx, r, slices.DeleteFunc(holders, func(h Holder) bool {
		return !h.ByName || !Substitutes(r.Image, h) || h.Digest != "" && !r.HasRun(h.Digest)
	}))
}

// Substitutes reports whether a start on the holder would use its image of that name, without a pull.
func Substitutes(image transfer.Image, h Holder) bool {
	switch x := image.Exact; {
	case x != nil:
		return !x.Pinned && x.Digest == "" && h.Digest == ""
	case image.Replaces != nil:
		return image.Replaces.Local && h.Digest == ""
	}
	return image.PullPolicy != string(spec.PullAlways)
}

func (s *Supplier) copyFrom(ctx context.Context, r *Request, holders []Holder) (Supplied, error) {
	err := ErrNotFound
	for _, h := range holders[:min(len(holders), maxSources)] {
		image := r.Image
		if h.ByName {
			image.Exact, image.Replaces = &wire.ExactImage{ID: h.ID, Digest: h.Digest}, nil
		}
		supplied := Supplied{Exact: image.Exact, Source: "the Docker host " + h.Host.Name}
		if h.Host.ID == r.Target.ID {
			return Supplied{Exact: image.Exact}, nil
		}
		if h.ByName { // an earlier request may have copied it
			if own := s.Find(ctx, image, []Host{r.Target}); len(own) > 0 && !own[0].ByName {
				return Supplied{Exact: image.Exact}, nil
			}
		}
		if err = s.pipe(ctx, r, h.Host, image); err == nil {
			return supplied, nil
		}
		err = msg.Error(msg.New("copying the image from the Docker host %s failed: %s", h.Host.Name, err), err)
	}
	return Supplied{}, err
}

func (s *Supplier) pipe(ctx context.Context, r *Request, source Host, image transfer.Image) error {
	text := msg.New("Copying image %s from the Docker host %s to %s", image.Name, source.Name, r.Target.Name)
	r.Progress(text, -1)
	release, err := s.copies.Wait(ctx)
	if err != nil {
		return err
	}
	defer release()
	return transfer.Pipe(ctx, s.runner,
		transfer.End{Node: source.ID, Call: transfer.Call{
			Job:      transfer.SaveImage{Image: image},
			Progress: func(p transfer.Progress) { r.Progress(text, Percent(p)) },
		}},
		transfer.End{Node: r.Target.ID, Call: transfer.Call{
			Job: transfer.LoadImage{Image: image, Trusted: source.Trusted && !verifiable(image)},
		}})
}

// verifiable is false if only a registry digest is recorded, because the classic store discards the manifests. A pinned
// local build has its ID in place of a digest.
func verifiable(image transfer.Image) bool {
	x := image.Exact
	return x.ID != x.Digest || x.Pinned && image.PullPolicy == string(spec.PullNever)
}

// lock serializes requests for one image name on one host, so that concurrent starts share one copy.
func (s *Supplier) lock(ctx context.Context, r *Request) (release func(), err error) {
	key := r.Target.ID + " " + r.Image.Name
	if release, err = s.loading.Try(key); err == nil {
		return release, nil
	}
	r.Progress(msg.New("Waiting for a copy of image %s to the Docker host %s", r.Image.Name, r.Target.Name), -1)
	if release, err = s.loading.Wait(ctx, key); err != nil {
		return nil, fmt.Errorf("waiting for another copy: %w", err)
	}
	return release, nil
}

// Percent stays below 100, because totals are estimates and Docker still has to unpack.
func Percent(p transfer.Progress) int {
	if p.Total <= 0 {
		return -1
	}
	return int(min(99, 100*float64(p.Done)/float64(p.Total)))
}
