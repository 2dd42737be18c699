package dispatch

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/cluster/wire"
	"kiosc/manager/control/supply"
)

// placeholders replaces what stands for the app's base URL, for the visitor of an own instance, and for what was chosen
// for an instance, in the values of variables and in the command.
func placeholders(c *state.Instance, v *visitor, appsAtRoot bool) *strings.Replacer {
	root := "/containers/proxy/" + c.Container
	if appsAtRoot {
		root = ""
	}
	pairs := []string{"__KIOSC_URL_PREFIX__", root + "/" + c.Spec.Path, "__KIOSC_BASE_URL__", root + "/",
		"__KIOSC_ROOT_PATH__", root}
	if c.Spec.IsRuntime() {
		pairs = append(pairs, spec.MainFilePlaceholder, c.Spec.MainFile)
	}
	if v != nil && v.name != "" {
		pairs = append(pairs, spec.UserPlaceholder, v.name)
	}
	if v != nil {
		for name, value := range v.values {
			pairs = append(pairs, spec.ParameterPlaceholder(name), value)
		}
	}
	return strings.NewReplacer(pairs...)
}

// Limits are what the site allows each app. They must be the same on all managers.
type Limits struct {
	// NoFileSoft and NoFileHard are how many files a process may have open.
	NoFileSoft, NoFileHard int64
	// MaxProcesses bounds the processes and threads of a container.
	MaxProcesses int64
	// Capabilities, such as SYS_PTRACE, are those that root has in a container beyond the agent's own small set.
	Capabilities []string
}

// DefaultNoFile is how many files a process may have open, soft and hard, where nothing else is set; Kiosc's default.
const DefaultNoFile = 98304

// Opener gives back what service sealed.
type Opener interface {
	Open(sealed []byte, context string) ([]byte, error)
}

// spec is all that c's order needs. Only one that makes a Docker container tells what it is made of: secrets go nowhere
// without need, and what can't be made any more can still be stopped and deleted.
func (d *Dispatcher) spec(c *state.Instance) (spec wire.Spec, err error) {
	if c.Status.Action != state.Start && c.Status.Action != state.Restart {
		spec = wire.Spec{
			Project: c.Project,
			Image:   c.Spec.Image(),
			Port:    c.Spec.Port,
			Timeout: time.Duration(c.Spec.Timeout) * time.Second,
			Discard: c.DiscardsLayer(),
			Measure: c.StoppedForDisk(),
		}
		err = d.store.View(func(tx *state.Tx) error {
			of, _, err := tx.Container(c.Container)
			if spec.KeepLog = of.Deployment.Failing(); err != nil || c.Status.Action != state.Delete {
				return err
			}
			own, err := tx.OwnVolumes(c)
			spec.Volumes = volumes(own)
			return err
		})
		return spec, err
	}
	var v *visitor
	err = d.store.View(func(tx *state.Tx) (err error) {
		if c, err = withVersionTitle(tx, c); err != nil {
			return err
		}
		if err := checkImageName(tx, c); err != nil {
			return err
		}
		if c, err = tx.WithPushedImage(c); err == nil {
			v, err = visitorOf(tx, c, d.cfg.FileHost)
		}
		return err
	})
	if err != nil {
		return spec, err
	}
	if spec, err = specOf(c, v, d.cfg.Key, d.cfg.AppsAtRoot, d.cfg.FileHost); err != nil {
		return spec, msg.Error(msg.New("%s: %s", errSpec, err), errSpec, err)
	}
	limits := d.settings.get().Limits
	spec.NoFileSoft, spec.NoFileHard = limits.NoFileSoft, limits.NoFileHard
	spec.MaxProcesses, spec.Capabilities = limits.MaxProcesses, limits.Capabilities
	err = d.store.View(func(tx *state.Tx) (err error) {
		if err := addProbe(tx, c, &spec, d.cfg.AppsAtRoot); err != nil {
			return err
		}
		if spec.Registry, err = d.login(tx, supply.AppOf(c)); err != nil {
			return err
		}
		if spec.Volumes, err = mountedVolumes(tx, c); err != nil {
			return err
		}
		if spec.MaxFileSize, err = tx.MaxFileSize(c); err != nil {
			if refused := new(fault.Error); errors.As(err, &refused) {
				return msg.Error(refused.Sentence(), errSpec)
			}
			return err
		}
		spec.DataMounts, err = dataMounts(tx, c)
		return err
	})
	return spec, err
}

// checkImageName rejects a start that was accepted before the site forbade pushed images, and would only now resolve
// its name to one. An instance that already has its image can still fail over.
func checkImageName(tx *state.Tx, in *state.Instance) error {
	if _, exact := in.ExactImage(); exact {
		return nil
	}
	if forbidden, err := tx.NeedsForbiddenPush(in.Project, &in.Spec, &in.Status); err != nil || !forbidden {
		return err
	}
	return msg.Error(state.PushedNotAllowed(&in.Spec), errSpec)
}

// dataMounts are those that c names, as they are defined now.
func dataMounts(tx *state.Tx, c *state.Instance) (list []wire.DataMount, err error) {
	data, err := tx.DataOf(c.Project, &c.Spec)
	var refused *fault.Error
	if errors.As(err, &refused) {
		return nil, msg.Error(msg.New("%s: %s", errSpec, refused.Sentence()), errSpec)
	}
	version, unreadable := tx.VersionOf(c.Container)
	for i, m := range data {
		named := c.Spec.DataMounts[i]
		list = append(list, wire.DataMount{
			Name:     m.Name,
			Source:   m.Source,
			Options:  m.Options,
			Folder:   named.Folder,
			Path:     named.Path,
			Writable: m.Writable && version == nil,
		})
	}
	return list, errors.Join(err, unreadable)
}

// withVersionTitle gives the instance of a published version the title that its app had, which the app can read.
func withVersionTitle(tx *state.Tx, in *state.Instance) (*state.Instance, error) {
	version, err := tx.VersionOf(in.Container)
	if version != nil {
		in = new(*in)
		in.Spec.Title = version.Title
	}
	return in, err
}

func volumes(of []spec.VolumeMount) (list []wire.Volume) {
	for _, v := range of {
		list = append(list, wire.Volume{Name: v.Name, Path: v.Path})
	}
	return list
}

// login returns the container's own registry login, or else the project's; nil for none. An instance of an earlier
// revision may no longer have its password.
func (d *Dispatcher) login(tx *state.Tx, c supply.App) (*wire.RegistryLogin, error) {
	host, key := state.RegistryOf(c.Spec.Image()), c.Spec.RegistrySecret()
	if sealed := c.Secrets[key]; sealed != nil {
		return d.openLogin(host, c.Spec.RegistryUser, sealed, state.SecretContext(c.Container, key))
	}
	r, ok, err := tx.Registry(c.Project, host)
	if err != nil || !ok {
		return nil, err
	}
	return d.openLogin(host, r.User, r.Sealed, state.RegistryContext(r.Project, host))
}

func (d *Dispatcher) openLogin(host, user string, sealed []byte, context string) (*wire.RegistryLogin, error) {
	password, err := d.cfg.Key.Open(sealed, context)
	if err != nil {
		return nil, fmt.Errorf("%w: decrypting the password for the registry %s: %w", errSpec, host, err)
	}
	return &wire.RegistryLogin{Host: host, User: user, Password: string(password)}, nil
}

// maxExpanded is Linux's default limit for a process's arguments and environment, in bytes. Placeholders can expand
// beyond the size of a message, and an order that cannot be sent would be retried forever.
const maxExpanded = 2 << 20

func specOf(c *state.Instance, v *visitor, key Opener, appsAtRoot bool, fileHost string) (wire.Spec, error) {
	command, err := c.Spec.Arguments()
	if err != nil {
		return wire.Spec{}, fmt.Errorf("splitting the command: %w", err)
	}
	entrypoint, err := c.Spec.EntrypointArguments()
	if err != nil {
		return wire.Spec{}, fmt.Errorf("splitting the entrypoint: %w", err)
	}
	places := placeholders(c, v, appsAtRoot)
	for _, words := range [][]string{entrypoint, command} {
		for i, word := range words {
			words[i] = places.Replace(word)
		}
	}
	env, err := environment(c, v, key, places)
	if err != nil {
		return wire.Spec{}, err
	}
	size := 0
	for _, text := range slices.Concat(entrypoint, command, env) {
		size += len(text)
	}
	if size > maxExpanded {
		return wire.Spec{},
			msg.Error(msg.New("the command and environment exceed %d MiB with their placeholders replaced",
				maxExpanded>>20))
	}
	heartbeat, _ := c.Spec.Heartbeat()
	image := supply.ImageOf(c)
	return wire.Spec{
		Heartbeat:      heartbeat,
		Ready:          ready(c),
		TLS:            c.Spec.Protocol == spec.HTTPS,
		Project:        c.Project,
		Image:          c.Spec.Image(),
		Command:        command,
		Entrypoint:     entrypoint,
		Init:           c.Spec.Init,
		Private:        isPrivate(c),
		Env:            env,
		Port:           c.Spec.Port,
		Timeout:        time.Duration(c.Spec.Timeout) * time.Second,
		LimitMilliCPUs: c.Limits().MilliCPUs,
		LimitMemory:    c.Limits().MemoryBytes,
		ReservedMemory: c.Spec.ReservedMemory,
		FileHost:       fileHost,
		SharedMemory:   c.Spec.SharedMemory,
		GPUs:           c.Spec.GPUs,
		ReadOnlyRoot:   c.Spec.ReadOnlyRoot,
		PullPolicy:     image.PullPolicy,
		Exact:          image.Exact,
		Replaces:       image.Replaces,
		Labels:         c.Spec.Labels,
	}, nil
}

// ready is where an instance is asked for its first answer that no visitor waits for. One that a visitor has alone is
// asked by the visitor's page.
func ready(c *state.Instance) string {
	if !c.Interchangeable() || c.Spec.Protocol == spec.H2C {
		return ""
	}
	return "/"
}

// environment gives the variables as the original Kiosc hands them to Docker, sorted by name: text as it is with
// placeholders replaced, null as a bare name, and any other value in Python's notation.
func environment(c *state.Instance, v *visitor, key Opener, places *strings.Replacer) ([]string, error) {
	values := map[string]json.RawMessage{}
	if c.Spec.Environment != nil {
		var err error
		if values, err = spec.ParseEnvironment(c.Spec.Environment); err != nil {
			return nil, fmt.Errorf("reading the environment: %w", err)
		}
	}
	for k, sealed := range c.Secrets {
		if spec.IsRegistrySecret(k) {
			continue
		}
		plain, err := key.Open(sealed, state.SecretContext(c.Container, k))
		if err != nil {
			return nil, fmt.Errorf("decrypting the secret value of %q: %w", k, err)
		}
		values[k] = plain
	}
	text := map[string]string{}
	var bare []string
	for k, raw := range values {
		switch trimmed := bytes.TrimSpace(raw); {
		case string(trimmed) == "null":
			bare = append(bare, k)
		case trimmed[0] == '"':
			var s string
			if err := json.Unmarshal(trimmed, &s); err != nil {
				return nil, fmt.Errorf("reading the variable %q: %w", k, err)
			}
			text[k] = places.Replace(s)
		default:
			s, err := pythonText(trimmed)
			if err != nil {
				return nil, fmt.Errorf("reading the variable %q: %w", k, err)
			}
			text[k] = s
		}
	}
	text["CONTAINER_PORT"] = fmt.Sprint(c.Spec.Port)
	text["TITLE"], text["DESCRIPTION"] = c.Spec.Title, c.Spec.Description
	if c.Spec.MainFile != "" {
		text["KIOSC_MAIN_FILE"] = c.Spec.MainFile
	}
	maps.Copy(text, v.variables(c.ID))
	var env []string
	for _, k := range slices.Sorted(maps.Keys(text)) {
		env = append(env, k+"="+text[k])
	}
	slices.Sort(bare)
	for _, k := range bare {
		if _, ours := text[k]; !ours {
			env = append(env, k)
		}
	}
	return env, nil
}

// pythonText writes a JSON value as Python's str() writes the object that it becomes there. Images made for the
// original Kiosc read lists and objects in this form.
func pythonText(raw []byte) (string, error) {
	d := json.NewDecoder(bytes.NewReader(raw))
	d.UseNumber()
	var out strings.Builder
	if err := pythonValue(d, &out); err != nil {
		return "", err
	}
	return out.String(), nil
}

func pythonValue(d *json.Decoder, out *strings.Builder) error {
	token, err := d.Token()
	if err != nil {
		return err
	}
	switch v := token.(type) {
	case nil:
		out.WriteString("None")
	case bool:
		out.WriteString(map[bool]string{true: "True", false: "False"}[v])
	case json.Number:
		out.WriteString(v.String())
	case string:
		out.WriteString(pythonQuote(v))
	case json.Delim:
		return pythonCollection(d, v, out)
	}
	return nil
}

func pythonCollection(d *json.Decoder, open json.Delim, out *strings.Builder) error {
	out.WriteRune(rune(open))
	for first := true; d.More(); first = false {
		if !first {
			out.WriteString(", ")
		}
		if open == '{' {
			if err := pythonValue(d, out); err != nil { // the key
				return err
			}
			out.WriteString(": ")
		}
		if err := pythonValue(d, out); err != nil {
			return err
		}
	}
	end, err := d.Token()
	if err != nil {
		return err
	}
	out.WriteRune(rune(end.(json.Delim)))
	return nil
}

// pythonQuote is Python's repr of text: single quotes, unless it has a single quote and no double one.
func pythonQuote(s string) string {
	quote := '\''
	if strings.Contains(s, "'") && !strings.Contains(s, `"`) {
		quote = '"'
	}
	var out strings.Builder
	out.WriteRune(quote)
	for _, r := range s {
		switch {
		case r == quote || r == '\\':
			out.WriteRune('\\')
			out.WriteRune(r)
		case r == '\n':
			out.WriteString(`\n`)
		case r == '\r':
			out.WriteString(`\r`)
		case r == '\t':
			out.WriteString(`\t`)
		case r < 0x20 || r == 0x7f:
			fmt.Fprintf(&out, `\x%02x`, r)
		default:
			out.WriteRune(r)
		}
	}
	out.WriteRune(quote)
	return out.String()
}
