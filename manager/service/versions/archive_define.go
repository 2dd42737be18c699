package versions

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/google/uuid"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/cluster/versionarchive"
	"kiosc/manager/auth"
	"kiosc/manager/service/apps"
	"kiosc/manager/service/timeline"
)

// define turns an archive's metadata into the settings of the new version, and checks them.
func (im *importer) define(m *versionarchive.Metadata) error {
	c := &im.command.Version
	settings, err := m.Spec()
	if err != nil {
		return err
	}
	if err := settings.Validate(state.KnownLevel); err != nil {
		return invalidSettings(err)
	}
	im.subject = settings.Title
	c.Version = state.Version{Of: im.in.App, Name: cmp.Or(strings.TrimSpace(im.in.Name), m.Version),
		User: im.actor.User.Name, At: timeline.Now()}
	for _, v := range m.Volumes {
		c.Version.Volumes = append(c.Version.Volumes, state.FrozenVolume{Name: v.Name, Path: v.Path})
	}
	if isID(m.ID) {
		state.ReplaceURLPrefix(&settings, m.ID, c.ID)
	}
	// The archive cannot prove a registry's digest, which the allowlist and other containers rely on.
	settings.Tag = strings.Replace(settings.Tag, "sha256:", "sha256-", 1)
	if err := im.defineFiles(m, &settings); err != nil {
		return err
	}
	err = im.store.View(func(tx *state.Tx) error {
		if err := im.findApp(tx); err != nil {
			return err
		}
		mounts := im.dropDataMounts(tx, &settings)
		c.Spec = settings
		return cmp.Or(invalidSettings(im.command.Check(tx)), im.command.CheckPush(tx),
			mergeFields(mounts, fillSecrets(&settings, im.in.Secrets)))
	})
	if err != nil {
		return err
	}
	defined, err := im.cfg.Apps.DefineCopy(im.actor, c.Project, c.ID, settings)
	c.Spec, c.Secrets = defined.Spec, defined.Secrets
	return invalidSettings(err)
}

func isID(text string) bool {
	id, err := uuid.Parse(text)
	return err == nil && id.String() == text
}

// invalidSettings reports errors in the archive's settings as a whole, because the request has no such fields.
func invalidSettings(err error) error {
	invalid, ok := errors.AsType[*fault.Error](err)
	if !ok || len(invalid.Fields) == 0 || invalid.Fields["name"] != nil {
		return err
	}
	field := slices.Min(slices.Collect(maps.Keys(invalid.Fields)))
	return fault.New(fault.Invalid, msg.New("The version cannot be imported because of its setting %s: %s", field,
		invalid.Fields[field][0]))
}

// mergeFields lets the user correct all fields in one attempt.
func mergeFields(all ...fault.Fields) error {
	merged := fault.Fields{}
	for _, fields := range all {
		maps.Copy(merged, fields)
	}
	return merged.Err()
}

func (im *importer) findApp(tx *state.Tx) error {
	if im.in.App == "" {
		return nil
	}
	app, err := apps.ContainerFor(tx, im.actor, im.in.App, auth.PublishVersion)
	if fault.CodeOf(err) == fault.NotFound || err == nil && app.Project != im.command.Version.Project {
		return fault.New(fault.Invalid, "The project has no such app. Choose another one, or import without an app.")
	}
	im.subject = app.Spec.Title
	return err
}

func (im *importer) defineFiles(m *versionarchive.Metadata, settings *spec.Spec) error {
	if len(m.Files) == 0 {
		return nil
	}
	if im.cfg.FileHost == "" {
		return fault.New(fault.Conflict, "The version needs small files, which are disabled on this site. Ask an "+
			"administrator to enable them.")
	}
	v, limit := &im.command.Version.Version, im.cfg.Files.Limits().File
	for _, f := range m.Files[:min(len(m.Files), state.MaxFrozenFiles+1)] { // the command rejects more
		frozen := state.FrozenFile{ID: f.ID, Name: f.Name, ContentType: f.ContentType, Size: f.Size}
		twice := slices.ContainsFunc(v.Files, func(other state.FrozenFile) bool { return other.ID == f.ID })
		switch {
		case twice || !isID(f.ID) || new(frozen.File("")).Validate(state.KnownLevel) != nil:
			return fault.New(fault.Invalid, msg.New("The archive's small file %s has an invalid ID, name or type.",
				versionarchive.Shown(f.Name)))
		case f.Size > limit:
			return fault.New(fault.Conflict, msg.New("The small file %s exceeds this site's limit of %s. Ask an "+
				"administrator to raise it.", f.Name, msg.Bytes(limit)))
		}
		v.Files = append(v.Files, frozen)
	}
	origin := func(host string) string { return fmt.Sprintf("/%s:%d", host, filePort) }
	replaceInSettings(settings, origin(m.FileHost), origin(im.cfg.FileHost))
	return nil
}

// dropDataMounts removes the data mounts that the project cannot have, and reports them.
func (im *importer) dropDataMounts(tx *state.Tx, settings *spec.Spec) fault.Fields {
	var missing []string
	settings.DataMounts = slices.DeleteFunc(settings.DataMounts, func(d spec.MountedData) bool {
		if tx.CheckData(im.command.Version.Project, &spec.Spec{DataMounts: []spec.MountedData{d}}) == nil {
			return false
		}
		missing = append(missing, d.String())
		im.warnings = append(im.warnings, msg.New("The version was imported without the data mount %s.", d.String()))
		return true
	})
	if len(missing) == 0 || im.in.SkipDataMounts {
		return nil
	}
	return fault.Fields{"skip_data_mounts": {msg.New("The version needs data mounts that this project does not have: "+
		"%s. Ask an administrator for them, or skip them.", strings.Join(missing, ", "))}}
}

// fillSecrets puts the entered values into the environment.
func fillSecrets(settings *spec.Spec, entered string) fault.Fields {
	wrong := func(why msg.Text) fault.Fields { return fault.Fields{"secrets": {why}} }
	text, why := spec.EnvironmentJSON(entered)
	if why != "" {
		return wrong(why)
	}
	values, err := spec.ParseEnvironment(text)
	switch {
	case err != nil && bytes.HasPrefix(text, []byte("{")):
		return wrong(msg.OfError(err))
	case err != nil && strings.TrimSpace(entered) != "":
		return wrong("Enter a JSON object, or one NAME=value per line.")
	}
	secret := settings.SecretKeySet()
	for _, name := range slices.Sorted(maps.Keys(values)) {
		if !secret[name] {
			return wrong(msg.New("The version has no secret variable %s. Remove it.", versionarchive.Shown(name)))
		}
	}
	missing := slices.DeleteFunc(slices.Clone(settings.SecretKeys),
		func(name string) bool { return values[name] != nil })
	if len(missing) > 0 {
		return wrong(msg.New("The archive has no secret values. Enter a value, which may be empty, for: %s",
			timeline.ShortList(missing)))
	}
	if env, err := spec.ParseEnvironment(settings.Environment); err == nil { // otherwise there is none
		maps.Copy(env, values)
		settings.Environment, _ = json.Marshal(env) // it has only parsed values
	}
	return nil
}
