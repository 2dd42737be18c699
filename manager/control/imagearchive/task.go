package imagearchive

import (
	"context"
	"errors"
	"slices"
	"time"

	"kiosc/cluster/backoff"
	"kiosc/cluster/blob"
	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/spec"
	"kiosc/cluster/state"
)

const (
	// The delay after a failure doubles from firstRetry to lastRetry.
	firstRetry = 2 * time.Minute
	lastRetry  = 6 * time.Hour
	// checkEvery is how often the store is searched for the blobs of images in use.
	checkEvery = time.Hour
	// shownFailures limits the failures that the task's result names.
	shownFailures = 3
)

type wantedKey struct{ project, id string }

// wanted is an image that a project uses.
type wanted struct {
	state.UsedImage
	project, projectTitle string
	// nodes have run it for the project.
	nodes []string
	// archived is nil if the project has no copy.
	archived *state.ArchivedImage
	// repair means that only the blobs of archived are wanted.
	repair bool
	// progress is optional; see Keep.
	progress func(bytes int64)
}

type failure struct {
	reason msg.Text
	count  int
	retry  time.Time
}

// Run is the periodic task. It drops expired images and bundles, repairs damaged ones, and archives the images in use.
// It fails as long as any of those cannot be archived. If now is set, it ignores the delay after earlier failures.
func (a *Archive) Run(ctx context.Context, now bool) (msg.Text, error) {
	if err := a.expire(ctx); err != nil {
		return "", err
	}
	if now || time.Since(a.bundlesExpired) > checkEvery {
		if err := a.expireBundles(ctx); err != nil {
			return "", err
		}
		a.bundlesExpired = time.Now()
	}
	damage, err := a.repair(ctx, now)
	if err != nil {
		return "", err
	}
	summary, err := a.archiveInUse(ctx, now)
	if err != nil || damage == "" {
		return summary, err
	}
	return msg.Join(" ", summary, damage), nil
}

func (a *Archive) archiveInUse(ctx context.Context, now bool) (msg.Text, error) {
	if !a.cfg.Enabled() {
		return "Automatic archiving is disabled.", nil
	}
	all, err := a.inUse()
	if err != nil || len(all) == 0 {
		return "There is no image to archive.", err
	}
	store, err := a.cfg.Store(ctx)
	if err != nil { // the store reports its own problems
		return msg.OfError(err), nil
	}
	check, failures := now || time.Since(a.checked) > checkEvery, make(map[wantedKey]failure)
	var reasons []msg.Text
	archived := 0
	for _, w := range all {
		key := wantedKey{w.project, w.ID}
		f, failed := a.failures[key]
		if !failed || now || time.Now().After(f.retry) {
			switch err := a.ensure(ctx, store, w, check || failed); {
			case ctx.Err() != nil:
				return "", ctx.Err()
			case err == nil:
				archived++
				continue
			case errors.Is(err, errNoHost):
				continue
			default:
				a.cfg.Logger.Warn("cannot archive an image", "image", w.Name, "project", w.project, "error", err)
				f.reason = msg.New("%s in the project %s: %s", w.Name, w.projectTitle,
					msg.Truncate(msg.OfError(err), 400))
				f.count++
				f.retry = time.Now().Add(backoff.Policy{First: firstRetry, Max: lastRetry}.Delay(f.count))
			}
		}
		failures[key], reasons = f, append(reasons, f.reason)
	}
	if a.failures = failures; check {
		a.checked = time.Now()
	}
	if len(reasons) > 0 {
		return "", fault.New(fault.Unavailable, msg.New("%d of %d images in use cannot be archived. %s.", len(reasons),
			len(all), msg.Join("; ", reasons[:min(len(reasons), shownFailures)]...)))
	}
	return msg.New("%d of %d images in use are archived.", archived, len(all)), nil
}

// ensure archives an image unless the project has a copy. With check, it also replaces blobs that the store has lost.
func (a *Archive) ensure(ctx context.Context, store blob.Store, w *wanted, check bool) error {
	if w.archived != nil {
		if !check {
			return nil
		}
		if lost, err := a.lacking(ctx, store, w.archived.Blobs()); err != nil || len(lost) == 0 {
			return err
		}
	}
	return a.save(ctx, store, w)
}

// inUse returns the allowed images of all current, running and pinned revisions.
func (a *Archive) inUse() (all []*wanted, err error) {
	err = a.state.View(func(tx *state.Tx) error {
		projects, err := tx.Projects()
		if err != nil || tx.FeatureLevel() < state.ReleaseA3110a68 {
			return err
		}
		for _, p := range projects {
			if p.Type != state.TypeProject || p.Deleting {
				continue
			}
			own, err := a.inUseBy(tx, &p)
			if err != nil {
				return err
			}
			all = append(all, own...)
		}
		return nil
	})
	return all, err
}

func (a *Archive) inUseBy(tx *state.Tx, p *state.Project) (list []*wanted, err error) {
	use, err := tx.ImageUseOf(p.ID)
	if err != nil {
		return nil, err
	}
	for _, image := range use.Exact {
		at := slices.IndexFunc(list, func(w *wanted) bool { return w.ID == image.ID })
		if at < 0 {
			allowed, allowedErr := tx.ImageAllowed(image.Name)
			archived, found, err := tx.ArchivedImage(p.ID, image.UsedImage)
			if err := errors.Join(allowedErr, err); err != nil {
				return nil, err
			} else if !allowed || spec.BuiltOnEachHost(image.Name) {
				continue
			}
			at, list = len(list), append(list, &wanted{UsedImage: image.UsedImage, project: p.ID,
				projectTitle: p.Title})
			if found {
				list[at].archived = &archived
			}
		}
		list[at].nodes = append(list[at].nodes, image.Node)
	}
	return list, nil
}

// expire removes the records of images that their projects no longer need.
func (a *Archive) expire(ctx context.Context) error {
	var due []*state.ImagesExpired
	err := a.state.View(func(tx *state.Tx) error {
		var projects []string
		err := tx.EachArchivedImage(func(i state.ArchivedImage) bool {
			projects = append(projects, i.Project)
			return true
		})
		for _, project := range slices.Compact(projects) {
			c := &state.ImagesExpired{Project: project, At: time.Now().UTC()}
			isDue, dueErr := c.Due(tx)
			if err = errors.Join(err, dueErr); isDue {
				due = append(due, c)
			}
		}
		return err
	})
	for i := 0; i < len(due) && err == nil; i++ {
		_, err = a.cfg.Node.Propose(ctx, due[i])
	}
	return err
}

// expireBundles removes the records of bundles that nothing refers to, and expired drafts of deployments.
func (a *Archive) expireBundles(ctx context.Context) error {
	var due []*state.BundlesExpired
	err := a.state.View(func(tx *state.Tx) error {
		projects := tx.ProjectsWithDrafts()
		err := tx.EachBundle("", func(b state.Bundle) bool {
			projects = append(projects, b.Project)
			return true
		})
		slices.Sort(projects)
		for _, project := range slices.Compact(projects) {
			c := &state.BundlesExpired{Project: project, At: time.Now().UTC()}
			isDue, dueErr := c.Due(tx)
			if err = errors.Join(err, dueErr); isDue {
				due = append(due, c)
			}
		}
		return err
	})
	for i := 0; i < len(due) && err == nil; i++ {
		_, err = a.cfg.Node.Propose(ctx, due[i])
	}
	return err
}
