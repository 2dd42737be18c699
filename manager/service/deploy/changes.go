package deploy

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"kiosc/cluster/bundle"
	"kiosc/cluster/environment"
	"kiosc/cluster/fault"
	"kiosc/cluster/human"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/service/apps"
)

// Changes are the files and packages in which two revisions differ.
type Changes struct {
	// From is 0 if To is the oldest revision, all of whose files are then new.
	From, To uint64
	Files    []FileChange
	Packages []PackageChange
	// FileCount and PackageCount include the changes that a summary omits.
	FileCount, PackageCount int
	// Warnings say what could not be compared.
	Warnings []msg.Text
}

// FileChange is an added, changed or removed file or link.
type FileChange struct {
	bundle.Change
	// Diff has the hunks of a unified diff, and Note says what they do not show. Only Service.Diff sets them.
	Diff string
	Note msg.Text
	// Deferred means that the request has reached a limit, so the diff needs a request for this file alone.
	Deferred bool
}

// PackageChange has the versions of a package. One is empty if the package was added or removed.
type PackageChange struct{ Ecosystem, Name, Before, After string }

const (
	// summaryItems is how many files and how many packages a summary names.
	summaryItems = 3
	// summaryBudget limits the lists of files and packages that one request reads for summaries, in bytes.
	summaryBudget      = 4 * bundle.MaxIndex
	maxCachedSummaries = 4096
	maxPackageText     = 100 // bytes
	// compareTimeout keeps a content store outage from blocking a page.
	compareTimeout = 10 * time.Second
)

// contents is a revision with the records of its code and dependencies, which are zero if they do not exist.
type contents struct {
	state.Revision
	code, dependencies state.Bundle
}

// contentsOf returns an app's revisions, newest first. Callers select code only by these, never by its digest.
func (s *Service) contentsOf(a auth.Actor, id string) (c state.Container, all []contents, err error) {
	err = s.store.View(func(tx *state.Tx) error {
		if c, err = apps.ContainerFor(tx, a, id, auth.ViewLogs); err != nil {
			return err
		}
		revisions, err := tx.RevisionsOf(&c)
		for _, r := range revisions {
			code, _, noCode := tx.Bundle(c.Project, r.Bundle)
			dependencies, _, noDependencies := tx.Bundle(c.Project, r.Dependencies)
			all, err = append(all, contents{r, code, dependencies}), errors.Join(err, noCode, noDependencies)
		}
		return err
	})
	return c, all, err
}

// selectPair defaults to the current revision, and to the one that precedes it.
func selectPair(all []contents, from, to uint64) (before, after *contents, err error) {
	find := func(number uint64) int {
		return slices.IndexFunc(all, func(r contents) bool { return r.Number == number })
	}
	at, earlier := find(cmp.Or(to, all[0].Number)), find(from)
	switch {
	case at < 0 || from != 0 && earlier < 0:
		return nil, nil, state.ErrNoRevision
	case from != 0:
		return &all[earlier], &all[at], nil
	case at+1 < len(all):
		return &all[at+1], &all[at], nil
	}
	return new(contents), &all[at], nil
}

// Compare lists the changes between two revisions, without reading any file. A number of 0 selects the current
// revision for to, and the one that precedes it for from.
func (s *Service) Compare(ctx context.Context, a auth.Actor, id string, from, to uint64) (Changes, error) {
	_, all, err := s.contentsOf(a, id)
	if err != nil {
		return Changes{}, err
	}
	before, after, err := selectPair(all, from, to)
	if err != nil {
		return Changes{}, err
	}
	ctx, cancel := context.WithTimeout(ctx, compareTimeout)
	defer cancel()
	return s.compare(ctx, before, after).Changes, nil
}

// comparison keeps the indexes from which the changes were derived.
type comparison struct {
	Changes
	before, after bundle.Index
	// unreadable means that the content store has failed, so another attempt may have another result.
	unreadable bool
}

func (s *Service) compare(ctx context.Context, before, after *contents) comparison {
	c := comparison{Changes: Changes{From: before.Number, To: after.Number}}
	if before.Bundle != after.Bundle {
		var readBefore, readAfter bool
		c.before, readBefore = s.filesOf(ctx, &c, before)
		if c.after, readAfter = s.filesOf(ctx, &c, after); readBefore && readAfter {
			for _, change := range c.after.Changes(c.before) {
				c.Files = append(c.Files, FileChange{Change: change})
			}
			if len(c.Files) == 0 {
				c.Warnings = append(c.Warnings, "The code differs only in empty folders.")
			}
		}
	}
	if before.dependencies.Environment.Packages != after.dependencies.Environment.Packages {
		was, readBefore := s.packagesOf(ctx, &c, before)
		if is, readAfter := s.packagesOf(ctx, &c, after); readBefore && readAfter {
			for _, change := range environment.Compare(was, is) {
				c.Packages = append(c.Packages, packageChange(change))
			}
		}
	}
	c.FileCount, c.PackageCount = len(c.Files), len(c.Packages)
	return c
}

func (s *Service) filesOf(ctx context.Context, c *comparison, r *contents) (bundle.Index, bool) {
	if r.Bundle == "" {
		return nil, true
	}
	if r.code.Kind != state.CodeBundle {
		c.Warnings = append(c.Warnings, msg.New("The code of revision %d is no longer stored.", r.Number))
		return nil, false
	}
	index, err := s.cfg.Store.Index(ctx, &r.code)
	if err != nil {
		c.unreadable = true
		c.Warnings = append(c.Warnings, msg.New("The code of revision %d cannot be read. %s", r.Number, readError(err)))
	}
	return index, err == nil
}

func (s *Service) packagesOf(ctx context.Context, c *comparison, r *contents) ([]environment.Package, bool) {
	if !r.Installs() {
		return nil, true
	}
	list, ok, err := s.cfg.Store.Frozen(ctx, &r.dependencies)
	if err != nil {
		c.unreadable = true
		c.Warnings = append(c.Warnings,
			msg.New("The package list of revision %d cannot be read. %s", r.Number, readError(err)))
	} else if !ok {
		c.Warnings = append(c.Warnings,
			msg.New("Revision %d has no package list. Kiosc records one when it installs packages.", r.Number))
	}
	return list.Packages, ok
}

func readError(err error) msg.Text {
	if fault.CodeOf(err) == fault.Internal { // such as a timeout
		return "The content store is unavailable. Try again later, or contact an administrator."
	}
	return msg.OfError(err)
}

// packageChange limits the text, which comes from a container that has run users' code.
func packageChange(c environment.PackageChange) PackageChange {
	version := func(p *environment.Package) string {
		if p == nil {
			return ""
		}
		return cmp.Or(human.Truncate(p.Version, maxPackageText), "?")
	}
	p := cmp.Or(c.After, c.Before)
	return PackageChange{
		Ecosystem: human.Truncate(string(p.Ecosystem), maxPackageText),
		Name:      human.Truncate(p.Name, maxPackageText),
		Before:    version(c.Before),
		After:     version(c.After),
	}
}

// Summaries returns the first changes of each revision from the preceding one, by revision. It omits the oldest
// revision and those beyond the limits of one request; the next request continues with them.
func (s *Service) Summaries(ctx context.Context, a auth.Actor, id string) (map[uint64]Changes, error) {
	c, all, err := s.contentsOf(a, id)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, compareTimeout)
	defer cancel()
	summaries, budget := make(map[uint64]Changes), int64(summaryBudget)
	for i := 0; i+1 < len(all); i++ {
		before, after := &all[i+1], &all[i]
		key := summaryKey{c.ID, before.key(), after.key()}
		if cached, ok := s.summaries.get(key); ok {
			summaries[after.Number] = cached
			continue
		}
		if budget <= 0 || ctx.Err() != nil {
			continue
		}
		if before.Bundle != after.Bundle {
			budget -= before.code.Index.Size + after.code.Index.Size
		}
		if was, is := before.dependencies.Environment.Packages, after.dependencies.Environment.Packages; was != is {
			budget -= was.Size + is.Size
		}
		result := s.compare(ctx, before, after)
		// Copies release the complete lists.
		result.Files = slices.Clone(result.Files[:min(summaryItems, result.FileCount)])
		result.Packages = slices.Clone(result.Packages[:min(summaryItems, result.PackageCount)])
		if summaries[after.Number] = result.Changes; !result.unreadable {
			s.summaries.put(key, result.Changes)
		}
	}
	return summaries, nil
}

// contentsKey has everything that a comparison depends on. The rest of a revision is immutable.
type contentsKey struct {
	number         uint64
	code, packages string
}

func (r *contents) key() contentsKey {
	return contentsKey{r.Number, r.code.Index.Digest, r.dependencies.Environment.Packages.Digest}
}

type summaryKey struct {
	container     string
	before, after contentsKey
}

// summaryCache keeps an app's history from reading the file lists of all revisions each time.
type summaryCache struct {
	mu      sync.Mutex
	changes map[summaryKey]Changes
}

func (c *summaryCache) get(key summaryKey) (Changes, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	changes, ok := c.changes[key]
	return changes, ok
}

func (c *summaryCache) put(key summaryKey, changes Changes) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.changes == nil || len(c.changes) == maxCachedSummaries {
		c.changes = make(map[summaryKey]Changes)
	}
	c.changes[key] = changes
}
