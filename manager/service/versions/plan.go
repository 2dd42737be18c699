package versions

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"

	"github.com/google/uuid"

	"kiosc/cluster/consensus"
	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/service/apps"
	"kiosc/manager/service/timeline"
)

// Input selects what to publish.
type Input struct {
	// Name is optional in a plan.
	Name string
	// Revision is 0 for the current one.
	Revision uint64
}

// Plan describes the version that Publish would add. The sizes of its volumes are unknown.
type Plan struct {
	App      state.Container
	Revision uint64
	Contents

	command state.VersionPublished
}

// Plan fails as Publish would, except for problems that only copying reveals.
func (s *Service) Plan(a auth.Actor, app string, in Input) (Plan, error) {
	in.Name = cmp.Or(in.Name, uuid.NewString())
	return s.plan(a, app, in, uuid.NewString())
}

// plan prepares the version with an ID.
func (s *Service) plan(a auth.Actor, app string, in Input, id string) (p Plan, err error) {
	err = s.store.View(func(tx *state.Tx) error {
		if p.App, err = apps.ContainerFor(tx, a, app, auth.PublishVersion); err != nil {
			return err
		}
		if tx.FeatureLevel() < state.ReleaseA3110a68 {
			return consensus.ErrTooEarly
		}
		if p.App.Version != nil {
			return state.ErrFrozen
		}
		if err := tx.CheckVersionName(p.App.ID, in.Name); err != nil {
			return err
		}
		r, err := publishable(tx, &p.App, cmp.Or(in.Revision, p.App.Revision))
		if err != nil {
			return err
		}
		p.Revision = r.Number
		if p.command, err = s.command(tx, a, &p.App, &r, id, in.Name); err != nil {
			return err
		}
		if err := p.command.Check(tx); err != nil {
			return err
		}
		p.Contents, err = contentsOf(tx, new(p.command.Container()), r.Dependencies)
		return err
	})
	for i := 0; i < len(p.command.Version.Volumes) && err == nil; i++ {
		ref := state.VolumeRef{Project: p.App.Project, Name: p.command.Version.Volumes[i].Name}
		_, err = s.cfg.Volumes.Freezable(a, ref)
	}
	return p, err
}

// publishable returns a revision that has run successfully.
func publishable(tx *state.Tx, app *state.Container, number uint64) (state.Revision, error) {
	r, ok, err := tx.Revision(app.ID, number)
	if err != nil || !ok {
		return r, cmp.Or[error](err, state.ErrNoRevision)
	}
	// An instance that has run unchanged since before feature level 6 has not marked its revision.
	instances, err := tx.InstancesOf(app.ID)
	for _, in := range instances {
		if in.Revision == number && in.Responds() {
			if r.Responded = true; r.Resolved.ID == "" && in.Status.Used.Name == r.Image() {
				r.Resolved = in.Status.Used
			}
		}
	}
	if err != nil || r.Resolved.ID != "" && (r.Responded || stoppedBeforeUpgrade(app, &r)) {
		return r, err
	}
	return r, unpublishable(tx, app, &r)
}

// stoppedBeforeUpgrade reports whether a revision ran until it was stopped below feature level 6, which recorded no
// responses. Every start since then has recorded the image's volumes, or counts as a response.
func stoppedBeforeUpgrade(app *state.Container, r *state.Revision) bool {
	stopped := app.Status.Action == state.Stop && app.Status.State == state.Exited && !app.Status.Pending()
	return stopped && app.ImageVolumes.Image == "" && app.Deployment.Number == 0 && r.Resolved == app.Status.Used &&
		!r.Time.After(app.Status.ActionAt)
}

// unpublishable says that a revision has never run only if Kiosc would have recorded that.
func unpublishable(tx *state.Tx, app *state.Container, r *state.Revision) error {
	all, err := tx.RevisionsOf(app)
	if err != nil {
		return err
	}
	recorded := app.Status.Generation == 0 || r.Failed ||
		slices.ContainsFunc(all, func(other state.Revision) bool { return other.Number < r.Number && other.Responded })
	why := msg.New("Revision %d cannot be published, because Kiosc has no record that it has responded.", r.Number)
	if r.Responded { // a move to another project drops the record
		why = msg.New("Revision %d cannot be published, because Kiosc has no record of its image.", r.Number)
	} else if recorded {
		why = msg.New("Revision %d cannot be published, because it has never run successfully.", r.Number)
	}
	remedy := msg.Text("Start the app and wait until it responds, or choose another revision.")
	if r.Number != app.Revision {
		remedy = "Roll back to it, start the app, and publish the new revision once it responds."
	}
	return fault.New(fault.Conflict, msg.Join(" ", why, remedy))
}

// command lacks only the bundles of the volumes.
func (s *Service) command(tx *state.Tx, a auth.Actor, app *state.Container, r *state.Revision,
	id, name string) (c state.VersionPublished, err error) {
	c = state.VersionPublished{
		ID:           id,
		Project:      app.Project,
		Version:      state.Version{Of: app.ID, Name: name, Revision: r.Number, User: a.User.Name, At: timeline.Now()},
		Spec:         r.Spec,
		Image:        r.Resolved,
		Dependencies: r.Dependencies,
		Via:          a.Via(),
	}
	for _, v := range r.Volumes {
		if !v.Personal() {
			c.Version.Volumes = append(c.Version.Volumes, state.FrozenVolume{Name: v.Name, Path: v.Path})
		}
	}
	secrets, err := s.resealSecrets(app, &c)
	if err != nil {
		return c, err
	}
	for _, id := range fileIDs(slices.Concat(settingTexts(&c.Spec), secrets)) {
		f, ok, err := tx.File(id)
		if err != nil {
			return c, err
		}
		if ok && f.Project == app.Project {
			c.Version.Files = append(c.Version.Files,
				state.FrozenFile{ID: id, Name: f.Name, ContentType: f.ContentType, Size: f.Size, Hash: f.Hash})
		}
	}
	return c, nil
}

// resealSecrets gives the version the app's current secret values, because no earlier ones are stored. It returns
// those of variables as texts.
func (s *Service) resealSecrets(app *state.Container, c *state.VersionPublished) (texts []string, err error) {
	keys, secrets := slices.Clone(c.Spec.SecretKeys), app.Secrets
	if c.Version.Revision != app.Revision { // a pending deployment may have values that do not work
		secrets = app.ServingSecrets()
	}
	if login := c.Spec.RegistrySecret(); secrets[login] != nil {
		keys = append(keys, login)
	} else { // the image archive needs no login
		c.Spec.RegistryUser, c.Spec.RegistryPassword = "", ""
	}
	c.Secrets = make(map[string][]byte)
	for _, key := range keys {
		if secrets[key] == nil {
			return nil, fault.New(fault.Conflict, msg.New("Revision %d needs the secret %s, which the app no longer "+
				"has. Roll back to that revision and enter the secret, then publish.", c.Version.Revision, key))
		}
		plain, err := s.cfg.Sealer.Open(secrets[key], state.SecretContext(app.ID, key))
		if err == nil {
			c.Secrets[key], err = s.cfg.Sealer.Seal(plain, state.SecretContext(c.ID, key))
		}
		if err != nil {
			return nil, fmt.Errorf("encrypting the secret %q for a version: %w", key, err)
		}
		if !spec.IsRegistrySecret(key) {
			texts = append(texts, jsonText(plain))
		}
	}
	return texts, nil
}

// settingTexts returns the settings in which an app can be given URLs.
func settingTexts(s *spec.Spec) []string {
	texts := []string{s.Entrypoint, s.Command}
	env, _ := spec.ParseEnvironment(s.Environment) // a stored environment is valid or absent
	for _, key := range slices.Sorted(maps.Keys(env)) {
		texts = append(texts, jsonText(env[key]))
	}
	return append(texts, slices.Sorted(maps.Values(s.Parameters))...)
}

// jsonText removes optional escapes, such as \/, from a JSON value.
func jsonText(raw []byte) string {
	var value any
	if json.Unmarshal(raw, &value) != nil {
		return string(raw)
	}
	return fmt.Sprint(value)
}

// fileURL matches the path of state.File.ContainerURL.
var fileURL = regexp.MustCompile(`/containers/file/serve/([0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12})`)

// fileIDs returns each small file that the texts refer to once.
func fileIDs(texts []string) (ids []string) {
	for _, text := range texts {
		for _, match := range fileURL.FindAllStringSubmatch(text, -1) {
			ids = append(ids, match[1])
		}
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}
