package people

import (
	"context"
	"errors"
	"sync"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/external/ldap"
	"kiosc/manager/service/timeline"
)

const (
	// syncWorkers is how many people of a directory are looked up at a time.
	syncWorkers = 4
	// A sync believes that up to fewGone people have left, or up to half of all, and no more: a directory that was
	// restored from an old copy, or shows Kiosc's account less than before, looks like that.
	fewGone = 3
)

func implausible(missing, all int) bool { return missing > fewGone && missing*2 > all }

// directoryRun is what one sync finds in one directory.
type directoryRun struct {
	service   *Service
	directory *DirectoryWithRules

	mu      sync.Mutex
	changed int
	// missing and disabled are active users. replaced are those of missing whose name another entry has.
	missing, disabled, replaced   []state.User
	unclear, undecided, withoutID int
	// problems are sentences.
	problems []msg.Text
}

// SyncDirectories brings all users of directories to what these say now: names, groups and what the groups give. Who is
// gone or disabled is deactivated, if the directory says so clearly. It is for the leader. The summary is for people,
// also beside an error.
func (s *Service) SyncDirectories(ctx context.Context) (summary msg.Text, err error) {
	people, err := s.directoryUsers()
	if err != nil {
		return "", err
	}
	var problems []msg.Text
	for i := range s.cfg.Directories {
		d := &s.cfg.Directories[i]
		part, wrong := s.syncDirectory(ctx, d, people[d])
		if summary != "" {
			part = msg.New("%s; %s", summary, part)
		}
		summary, problems = part, append(problems, wrong...)
	}
	if len(problems) > 0 {
		return summary, fault.New(fault.Unavailable, msg.Join(" ", problems...))
	}
	return summary, nil
}

// directoryUsers returns the users whom the sync looks up.
func (s *Service) directoryUsers() (map[*DirectoryWithRules][]state.User, error) {
	people := make(map[*DirectoryWithRules][]state.User)
	err := s.store.View(func(tx *state.Tx) error {
		users, err := tx.Users()
		for _, u := range users {
			if d := s.directoryOf(u); d != nil && (u.Active || u.Gone) {
				people[d] = append(people[d], u)
			}
		}
		return err
	})
	return people, err
}

// directoryOf is the directory of a user; nil for none.
func (s *Service) directoryOf(u state.User) *DirectoryWithRules {
	if u.Auth() != state.AuthLDAP {
		return nil
	}
	for i := range s.cfg.Directories {
		if _, ok := s.cfg.Directories[i].Account(u.Name); ok {
			return &s.cfg.Directories[i]
		}
	}
	return nil
}

func directoryName(d *DirectoryWithRules) msg.Text {
	if d.Printable() != "" {
		return msg.Verbatim(d.Printable())
	}
	return "(default)"
}

// syncDirectory returns what was done, and sentences on what couldn't be.
func (s *Service) syncDirectory(ctx context.Context, d *DirectoryWithRules,
	people []state.User) (summary msg.Text, problems []msg.Text) {
	run := &directoryRun{service: s, directory: d}
	if err := run.askAll(ctx, people); err != nil {
		s.cfg.Logger.Warn("LDAP sync aborted", "directory", directoryName(d).String(), "error",
			err)
		return msg.New("%s: %d changed, then no response", directoryName(d), run.changed),
			append(run.problems, msg.New("The directory %s is not responding. No users were "+
				"deactivated.", directoryName(d)))
	}
	active := 0
	for _, u := range people {
		if u.Active {
			active++
		}
	}
	summary = msg.New("%s: %d users, %d changed", directoryName(d), len(people), run.changed)
	if run.unclear > 0 {
		summary = msg.New("%s, %d ambiguous", summary, run.unclear)
	}
	if run.withoutID > 0 {
		summary = msg.New("%s, %d without an ID", summary, run.withoutID)
	}
	leaving := run.disabled
	if implausible(len(run.missing), active) {
		run.holdBack(ctx, active)
	} else {
		leaving = append(leaving, run.missing...)
	}
	if run.undecided > 0 {
		summary = msg.New("%s, %d awaiting a decision", summary, run.undecided)
	}
	gone := 0
	for _, u := range leaving {
		e := timeline.NewEvent(auth.Actor{}, timeline.AppUsers, "", "user_update",
			msg.New("deactivate {user}, who is no longer in the directory %s", directoryName(d)),
			timeline.UserObject(u))
		if _, err := timeline.Act[any](ctx, s.cfg.Timeline, &state.UserGone{ID: u.ID}, e); err != nil {
			run.problem(u, err)
			continue
		}
		gone++
		s.cfg.Logger.Info("deactivated a user who is no longer in the LDAP directory", "user", u.Name)
	}
	return msg.New("%s, %d missing", summary, gone), run.problems
}

// holdBack reports that too many users are missing to deactivate them.
func (run *directoryRun) holdBack(ctx context.Context, active int) {
	run.problems = append(run.problems, msg.New("The directory %s is missing %d of its %d users. As a precaution, "+
		"they were not deactivated. Check the search base and the bind account's permissions, or deactivate them "+
		"manually.", directoryName(run.directory), len(run.missing), active))
	if len(run.replaced) > 0 {
		run.problems = append(run.problems, "If the directory was rebuilt, run \"kiosc user bind --all\".")
	}
	for _, u := range run.replaced {
		run.undecided++
		if err := run.service.setDecisionNeeded(ctx, u, true); err != nil {
			run.problem(u, err)
		}
	}
}

// problem notes that something couldn't be done for a user, and why.
func (run *directoryRun) problem(u state.User, err error) {
	why := "see the manager's log for details."
	if fault.CodeOf(err) != fault.Internal {
		why = err.Error()
	}
	run.service.cfg.Logger.Warn("updating a user from the LDAP directory failed", "user", u.Name, "error", err)
	run.problems = append(run.problems, msg.New("%s was not updated: %s", u.Name, why))
}

// askAll looks up everybody. It ends early with an error where the directory doesn't answer.
func (run *directoryRun) askAll(ctx context.Context, people []state.User) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	next := make(chan state.User)
	var workers sync.WaitGroup
	for range min(syncWorkers, len(people)) {
		workers.Go(func() {
			for u := range next {
				if err := run.ask(ctx, u); err != nil {
					cancel(err)
				}
			}
		})
	}
	for _, u := range people {
		select {
		case next <- u:
			continue
		case <-ctx.Done():
		}
		break
	}
	close(next)
	workers.Wait()
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return nil
}

// ask looks one user up. The error says that the directory doesn't answer.
func (run *directoryRun) ask(ctx context.Context, u state.User) error {
	found, err := run.directory.lookUp(ctx, u)
	// Updates run one at a time, because one user's rename can affect another user.
	run.mu.Lock()
	defer run.mu.Unlock()
	if err == nil {
		err = run.update(ctx, u, found)
	}
	var refused *fault.Error
	switch {
	case errors.Is(err, state.ErrDecisionNeeded):
		run.undecided++
	case errors.Is(err, ldap.ErrUnclear):
		run.service.cfg.Logger.Warn("LDAP directory returned unusable data for a user", "user", u.Name, "error", err)
		run.unclear++
	case errors.As(err, &refused) && refused.Code != fault.Unavailable:
		run.problem(u, err)
	case err != nil:
		return err
	}
	return nil
}

// update applies the result of a lookup, except that it only collects the users to deactivate.
func (run *directoryRun) update(ctx context.Context, u state.User, found lookup) error {
	s, p := run.service, found.entry
	if p == nil {
		return run.noteMissing(ctx, u, found.namesake)
	}
	if p.ID == "" {
		run.withoutID++
	}
	c, err := s.candidatesFor(*p)
	switch {
	case err != nil:
		return err
	case c.bound.ID != "" && c.bound.ID != u.ID:
		// The name is an alias, or the new name, of another user's entry.
		if u.Active {
			run.disabled = append(run.disabled, u)
		}
		return s.setDecisionNeeded(ctx, u, !p.Disabled && hasName(*p, c.bound.Name))
	case p.Disabled && !u.Active:
		return s.setDecisionNeeded(ctx, u, false)
	case p.Disabled:
		run.disabled = append(run.disabled, u)
		if c.binds && c.named.ID == u.ID && c.named.DirectoryID == "" && p.ID != "" {
			return s.bind(ctx, auth.Actor{}, u, *p) // so that enabling the entry again needs no decision
		}
		return nil
	}
	now, changed, err := s.admit(ctx, run.directory, *p, c)
	if err != nil {
		return err
	}
	if changed {
		run.changed++
	}
	if !hasName(*p, now.Name) {
		run.problems = append(run.problems, msg.New("%s cannot be renamed to %s, which is taken or invalid. Choose "+
			"another name in the directory.", now.Name, oneLine(p.Account, maxOutsideName)))
	}
	return nil
}

func (run *directoryRun) noteMissing(ctx context.Context, u state.User, namesake *ldap.Person) error {
	replaced := namesake != nil && !namesake.Disabled
	if replaced && namesake.ID == "" {
		// The directory has stopped showing IDs, so this may well be the user's own entry.
		return run.service.requestDecision(ctx, u)
	}
	if u.Active {
		run.missing = append(run.missing, u)
	}
	if !replaced {
		return run.service.setDecisionNeeded(ctx, u, false)
	}
	if u.Active {
		run.replaced = append(run.replaced, u)
	}
	return nil
}
