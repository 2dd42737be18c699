package versions

import (
	"errors"
	"net"
	"net/url"
	"regexp"
	"slices"

	"kiosc/cluster/msg"
	"kiosc/cluster/spec"
	"kiosc/cluster/state"
)

// Kind classifies an Item.
type Kind string

// The kinds of items.
const (
	Image          Kind = "image"
	Code           Kind = "code"
	Dependencies   Kind = "dependencies"
	Volume         Kind = "volume"
	SmallFile      Kind = "small_file"
	DataMount      Kind = "data_mount"
	PersonalVolume Kind = "personal_volume"
	Secret         Kind = "secret"
	URL            Kind = "url"
	Constraint     Kind = "constraint"
	// Runtime stands for whatever the app fetches at run time.
	Runtime Kind = "runtime"
)

// Item is something that a version depends on.
type Item struct {
	Kind Kind
	// Name is empty for code, dependencies and Runtime.
	Name string
	// Size is in bytes, and 0 if it is unknown.
	Size int64
	// Text describes the item to users, including its name but not its size.
	Text msg.Text
}

// Contents lists what a version holds, and what can still change its responses. It contains no secret value.
type Contents struct{ Frozen, NotFrozen []Item }

func (c *Contents) frozen(kind Kind, name string, size int64, text msg.Text) {
	c.Frozen = append(c.Frozen, Item{kind, name, size, text})
}

func (c *Contents) notFrozen(kind Kind, name string, text msg.Text) {
	c.NotFrozen = append(c.NotFrozen, Item{kind, name, 0, text})
}

func contentsOf(tx *state.Tx, c *state.Container, dependencies string) (all Contents, err error) {
	size := func(bundle string) int64 {
		b, _, unreadable := tx.Bundle(c.Project, bundle)
		err = errors.Join(err, unreadable)
		return b.Size()
	}
	var imageSize int64
	image, archived, err := tx.ArchivedImage(c.Project, c.Status.Pinned)
	if archived {
		imageSize = image.Size()
	}
	if spec.BuiltOnEachHost(c.Spec.Image()) {
		all.notFrozen(Image, c.Spec.Image(), msg.New("The image %s is part of Kiosc, and is updated with it.",
			c.Spec.Image()))
	} else if image.Pushed && c.Status.Pinned.Digest == "" {
		all.frozen(Image, c.Spec.Image(), imageSize, msg.New("Pushed image %s", c.Status.Pinned.String()))
	} else {
		all.frozen(Image, c.Spec.Image(), imageSize, msg.New("Image %s", c.Status.Pinned.String()))
	}
	if c.Spec.Bundle != "" {
		all.frozen(Code, "", size(c.Spec.Bundle), "Deployed code")
	}
	if dependencies != "" {
		all.frozen(Dependencies, "", size(dependencies), "Installed dependencies")
	}
	for _, v := range c.Version.Volumes {
		text := msg.New("Volume %s at %s", v.Name, v.Path)
		if v.InUse {
			text = msg.New("Volume %s at %s, copied while an app could write to it", v.Name, v.Path)
		}
		all.frozen(Volume, v.Name, size(v.Bundle), text)
	}
	for _, f := range c.Version.Files {
		all.frozen(SmallFile, f.Name, f.Size, msg.New("Small file %s", f.Name))
	}
	all.addNotFrozen(c)
	return all, err
}

func (c *Contents) addNotFrozen(of *state.Container) {
	v, texts := of.Version, settingTexts(&of.Spec)
	for _, d := range of.Spec.DataMounts {
		c.notFrozen(DataMount, d.Mount, msg.New("The data mount %s shows its current files at %s, read-only.", d.Mount,
			d.Path))
	}
	for _, mount := range v.PersonalVolumes {
		c.notFrozen(PersonalVolume, mount.Name, msg.New("The personal volume %s is not included. Files saved in %s "+
			"are discarded when the version stops.", mount.Name, mount.Path))
	}
	for _, key := range of.Spec.SecretKeys {
		c.notFrozen(Secret, key, msg.New("The secret %s keeps its value from the time of publishing, which can "+
			"expire or be revoked.", key))
	}
	for _, origin := range outsideURLs(texts) {
		c.notFrozen(URL, origin, msg.New("The settings refer to %s, whose content can change.", origin))
	}
	for _, id := range fileIDs(texts) {
		if !slices.ContainsFunc(v.Files, func(f state.FrozenFile) bool { return f.ID == id }) {
			c.notFrozen(SmallFile, id, msg.New("The settings refer to the small file %s, which the project does not "+
				"have.", id))
		}
	}
	for _, p := range of.Spec.ParametersOf() {
		if p.Kind == spec.FileParameter {
			c.notFrozen(SmallFile, p.Name,
				msg.New("The parameter %s offers the project's current small files.", p.Name))
		}
	}
	for _, text := range v.HostConstraints {
		c.notFrozen(Constraint, text, msg.New("The placement constraint %s is dropped, so that the version outlives "+
			"that host.", text))
	}
	for _, text := range of.Spec.Constraints {
		c.notFrozen(Constraint, text, msg.New("The version starts only on a host that meets the placement constraint "+
			"%s.", text))
	}
	c.notFrozen(Runtime, "", "Anything that the code fetches at run time, such as other small files or websites, can "+
		"change.")
}

// maxURLs bounds the outside servers that are listed.
const maxURLs = 20

var anyURL = regexp.MustCompile(`[a-zA-Z][a-zA-Z0-9+]*://[^\s"'<>]+`)

// outsideURLs returns only schemes and hosts, because the rest can contain credentials.
func outsideURLs(texts []string) (origins []string) {
	for _, text := range texts {
		for _, match := range anyURL.FindAllString(text, -1) {
			u, err := url.Parse(match)
			if err != nil || u.Host == "" || u.Hostname() == "localhost" || fileURL.MatchString(u.Path) {
				continue
			}
			if ip := net.ParseIP(u.Hostname()); !ip.IsLoopback() && !ip.IsUnspecified() {
				origins = append(origins, u.Scheme+"://"+u.Host)
			}
		}
	}
	slices.Sort(origins)
	origins = slices.Compact(origins)
	return origins[:min(len(origins), maxURLs)]
}
