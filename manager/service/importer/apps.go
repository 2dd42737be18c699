package importer

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/manager/client"
	"kiosc/manager/service/importer/dump"
)

// What the original has where a template leaves something open.
const (
	defaultPort    = 80
	defaultTimeout = 60 // seconds
	defaultRetries = 5
)

// spec makes a definition. The notes tell what isn't as it was; with held the app can't be started as it is.
func (m *importRun) spec(d *dump.Definition) (s spec.Spec, notes []string, held bool) {
	s = spec.Spec{
		Title:          cmp.Or(strings.TrimSpace(d.Title), "Untitled"),
		Description:    d.Description,
		Repository:     d.Repository,
		Tag:            d.Tag,
		Port:           cmp.Or(d.Port, defaultPort),
		Path:           d.Path,
		HeartbeatURL:   d.HeartbeatURL,
		Timeout:        cmp.Or(d.Timeout, defaultTimeout),
		Command:        d.Command,
		MaxRetries:     defaultRetries,
		InactivityDays: cmp.Or(d.InactiveAfter, m.cfg.MaxInactivityDays()),
	}
	if d.MaxRetries != nil {
		s.MaxRetries = *d.MaxRetries
	}
	for _, capped := range []struct {
		value *int
		most  int
		what  string
	}{
		{&s.Timeout, spec.MaxTimeout, "timeout"}, {&s.MaxRetries, spec.MaxRetries, "number of retries"},
		{&s.InactivityDays, spec.InactivityLimit(m.level), "inactivity threshold"},
	} {
		if *capped.value > capped.most {
			notes = append(notes, fmt.Sprintf("The %s was reduced from %d to the maximum of %d.", capped.what,
				*capped.value, capped.most))
			*capped.value = capped.most
		}
	}
	if most := m.cfg.MaxInactivityDays(); s.InactivityDays > most {
		notes = append(notes, fmt.Sprintf("The inactivity threshold is %d days, but the site's maximum of %d applies.",
			s.InactivityDays, most))
	}
	var text string
	s.Environment, text = environment(d.Environment)
	if text != "" {
		notes = append(notes, text)
	}
	if s.HeartbeatURL != "" {
		path, own := s.Heartbeat()
		if !own {
			notes = append(notes, "The heartbeat URL "+s.HeartbeatURL+" was dropped, because it points outside the "+
				"app.")
		}
		s.HeartbeatURL = path
	}
	if name, tag, found := tagInside(s.Repository); found {
		s.Repository, s.Tag, held = name, "", true
		notes = append(notes, "The tag \""+tag+"\" was part of the image name. Enter it as the tag, then start the "+
			"app.")
	}
	s.Tidy()
	more, broken := m.repair(&s)
	return s, append(notes, more...), held || broken
}

// tagInside splits a repository that has a tag or digest behind its name.
func tagInside(repository string) (name, tag string, found bool) {
	at := strings.IndexByte(repository, '@')
	if at < 0 {
		at = strings.LastIndexByte(repository, ':')
	}
	if at < 0 || strings.Contains(repository[at:], "/") { // a colon before a slash is that of a port
		return repository, "", false
	}
	return repository[:at], repository[at+1:], true
}

// empty makes a field of a definition what it is by default.
var empty = map[string]func(*spec.Spec){
	"description":             func(s *spec.Spec) { s.Description = "" },
	"container_port":          func(s *spec.Spec) { s.Port = defaultPort },
	"container_path":          func(s *spec.Spec) { s.Path = "" },
	"heartbeat_url":           func(s *spec.Spec) { s.HeartbeatURL = "" },
	"timeout":                 func(s *spec.Spec) { s.Timeout = defaultTimeout },
	"environment":             func(s *spec.Spec) { s.Environment, s.SecretKeys = nil, nil },
	"environment_secret_keys": func(s *spec.Spec) { s.SecretKeys = nil },
	"command":                 func(s *spec.Spec) { s.Command = "" },
	"max_retries":             func(s *spec.Spec) { s.MaxRetries = defaultRetries },
	"inactivity_threshold":    func(s *spec.Spec) { s.InactivityDays = 1 },
	"tag":                     func(s *spec.Spec) { s.Tag = "" },
}

// repair empties the fields that can't be as they are. What it can't repair keeps the thing out.
func (m *importRun) repair(s *spec.Spec) (notes []string, broken bool) {
	var wrong *fault.Error
	if !errors.As(s.ValidateTemplate(m.level), &wrong) {
		return nil, false
	}
	for _, field := range spec.Fields {
		texts, reset := msg.Strings(wrong.Fields[field.Name]), empty[field.Name]
		if len(texts) == 0 || reset == nil {
			continue
		}
		notes = append(notes, fmt.Sprintf("%s was cleared, because %q is invalid: %s Fix it, then start the "+
			"app.", field.Label,
			shortened(field.Value.Text(s)), texts[0]))
		reset(s)
	}
	return notes, true
}

// shortened is enough of a text to recognise it.
func shortened(text string) string {
	const most = 200
	if short := []rune(text); len(short) > most {
		return string(short[:most]) + " …"
	}
	return text
}

// environment brings variables into the form that is kept, and says what is wrong with others.
func environment(raw json.RawMessage) (env []byte, note string) {
	raw = bytes.TrimSpace(raw)
	var text string
	if json.Unmarshal(raw, &text) == nil && text != "" { // an object within a text
		raw = bytes.TrimSpace([]byte(text))
	}
	if len(raw) == 0 || string(raw) == "null" || string(raw) == `""` {
		return nil, ""
	}
	if _, err := spec.ParseEnvironment(raw); err == nil {
		return raw, ""
	}
	var pairs []struct {
		Name  string          `json:"name"`
		Value json.RawMessage `json:"value"`
	}
	if json.Unmarshal(raw, &pairs) == nil {
		object := make(map[string]json.RawMessage)
		for _, p := range pairs {
			if p.Name != "" && p.Value != nil {
				object[p.Name] = p.Value
			}
		}
		if len(object) == len(pairs) {
			env, _ = json.Marshal(object) // of valid JSON
			return env, ""
		}
	}
	return nil, "The environment was dropped, because it is not a JSON object: " + shortened(string(raw))
}

// sizeOf is roughly how much room a definition takes, with its sealed values.
func sizeOf(s *spec.Spec) int {
	return len(s.Environment)*2 + len(s.Command) + len(s.Description) + 1000
}

func (m *importRun) template(ctx context.Context, t *dump.Template) error {
	id := string(t.UUID)
	spec, notes, _ := m.spec(&t.Definition)
	notes = append(notes, m.templateLogin(&spec, &t.Definition)...)
	name := m.in(t.Project, spec.Title)
	in := state.Template{ID: id, Project: string(t.Project), Spec: spec, Source: string(t.Source),
		CreatedAt: t.Created.Time, ModifiedAt: t.Modified.Time}
	it := newItem("template", id, name, sizeOf(&spec), notes)
	it.spec = &spec
	return m.add(ctx, it, func(c *state.Imported) {
		c.Templates = append(c.Templates, in)
	})
}

func (m *importRun) container(ctx context.Context, c *dump.Container) error {
	id := string(c.UUID)
	spec, notes, held := m.spec(&c.Definition)
	line := &client.ImportedContainer{UUID: id, Name: m.in(c.Project, spec.Title), Was: c.State, DockerID: c.DockerID,
		Start: !held && (c.State == string(state.Running) || c.State == string(state.Paused))}
	m.containers[id], m.report.Containers = line, append(m.report.Containers, line)
	if spec.Image() == "" {
		m.leaveOut("container", id, line.Name, "It has no image.")
		return nil
	}
	secrets, more, err := m.seal(id, &spec, c.SecretKeys)
	if err != nil {
		return err
	}
	in := state.FlatContainer{ID: id, Project: string(c.Project), Spec: spec, Secrets: secrets,
		Template:  string(c.Template),
		CreatedAt: c.Created.Time, ModifiedAt: c.Modified.Time}
	login, err := m.containerLogin(&in, &c.Definition)
	if err != nil {
		return err
	}
	line.Notes = slices.Concat(notes, more, login)
	if last := state.Action(c.Last.Action); last.Known() {
		in.Action, in.ActionUser, in.ActionAt = last, c.Last.User, c.Last.Time.Time
	}
	it := newItem("container", id, line.Name, sizeOf(&spec)+len(c.RegistryPassword), nil)
	it.spec = &in.Spec
	return m.add(ctx, it, func(c *state.Imported) {
		c.Containers = append(c.Containers, in)
	})
}

// seal moves the values of the secret keys out of the environment.
func (m *importRun) seal(id string, s *spec.Spec, keys string) (secrets map[string][]byte, notes []string, err error) {
	env, err := spec.ParseEnvironment(s.Environment)
	if err != nil {
		env = nil // it was left out, or there is none
	}
	masked, err := json.Marshal(spec.Masked)
	if err != nil {
		return nil, nil, err
	}
	var hidden []string
	for name, value := range env {
		var text string
		if json.Unmarshal(value, &text) == nil && text == spec.Masked {
			hidden = append(hidden, name)
		}
	}
	if slices.Sort(hidden); len(hidden) > 0 {
		notes = append(notes, "The original Kiosc lost the values of "+strings.Join(hidden,
			", ")+" and stored "+spec.Masked+
			" instead. Enter them again.")
	}
	secrets = make(map[string][]byte)
	for _, key := range strings.Split(keys, ",") {
		key = strings.TrimSpace(key)
		value, known := env[key]
		switch {
		case key == "" || secrets[key] != nil:
			continue
		case !known:
			notes = append(notes, "The secret key \""+key+"\" was dropped, because it is not in the environment.")
			continue
		}
		if secrets[key], err = m.cfg.Sealer.Seal(value, state.SecretContext(id, key)); err != nil {
			return nil, nil, fmt.Errorf("encrypting a secret value: %w", err)
		}
		env[key], s.SecretKeys = masked, append(s.SecretKeys, key)
	}
	if len(secrets) == 0 {
		return nil, notes, nil
	}
	s.Environment, err = json.Marshal(env)
	return secrets, notes, err
}
