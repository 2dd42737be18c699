package state

import (
	"errors"
	"slices"
	"strings"

	"github.com/distribution/reference"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/spec"
	"kiosc/cluster/store"
)

var metaImages = []byte("image_allow_list")

// The bounds of the image allow-list.
const (
	MaxImagePatterns = 200 // patterns
	MaxImagePattern  = 255 // bytes of one
)

// ImageAllowListSet replaces the patterns of which each container's image must fit one; none lets every image through.
// What runs continues. Applied, it returns the patterns.
type ImageAllowListSet struct {
	Patterns []string
	// AllowPushed decides whether the list also admits pushed images. nil keeps the decision.
	AllowPushed *bool `cbor:",omitempty"`
}

func (c *ImageAllowListSet) needs() FeatureLevel {
	if c.AllowPushed != nil {
		return Level7
	}
	return 0
}

func (c *ImageAllowListSet) apply(tx *Tx) (any, error) {
	f := fault.Fields{}
	if len(c.Patterns) > MaxImagePatterns {
		return nil, fault.Field("patterns", msg.New("The list can have at most %d patterns.", MaxImagePatterns))
	}
	for i, p := range c.Patterns {
		switch {
		case len(p) > MaxImagePattern:
			f.Add("patterns", msg.New(`A pattern can have at most %d characters. "%s…" is too long.`, MaxImagePattern,
				strings.ToValidUTF8(p[:32], "")))
		case !validImagePattern(p):
			f.Add("patterns", msg.New("\"%s\" is not a valid image pattern. Enter an image name with * as a "+
				"wildcard, such as nginx, registry.example.org/** or group/app:1.*.", p))
		case slices.Contains(c.Patterns[:i], p):
			f.Add("patterns", msg.New("\"%s\" is listed twice.", p))
		}
	}
	if err := f.Err(); err != nil {
		return nil, err
	}
	if len(c.Patterns) == 0 {
		return c.Patterns, errors.Join(tx.delete(store.Meta, metaImages), tx.setPushedAllowed(nil))
	}
	return c.Patterns, errors.Join(tx.put(store.Meta, metaImages, c.Patterns), tx.setPushedAllowed(c.AllowPushed))
}

// ImageAllowList returns the patterns, as they were entered; none if every image is allowed.
func (tx *Tx) ImageAllowList() (patterns []string, err error) {
	patterns, _, err = get[[]string](tx, store.Meta, metaImages)
	return patterns, err
}

// ImageAllowed reports whether the site allows an image, as Spec.Image gives it.
func (tx *Tx) ImageAllowed(image string) (bool, error) {
	if tx.FeatureLevel() >= ReleaseA3110a68 && RegistryOf(image) == reservedRegistry {
		return image == spec.StaticImage, nil // it is part of Kiosc
	}
	patterns, err := tx.ImageAllowList()
	return len(patterns) == 0 || slices.ContainsFunc(patterns, func(p string) bool { return MatchImage(p, image) }), err
}

// CheckImage refuses a definition whose image the site doesn't allow.
func (tx *Tx) CheckImage(s *spec.Spec) error {
	allowed, err := tx.ImageAllowed(s.Image())
	if err != nil || allowed {
		return err
	}
	text := notAllowed(s.Image())
	return &fault.Error{Code: fault.Invalid, Message: text, Fields: fault.Fields{"repository": {text}}}
}

func notAllowed(image string) msg.Text {
	return msg.New("The image %s is not allowed on this site. Choose another image, or ask an administrator to allow "+
		"it.", fullImage(image))
}

// checkStart refuses an action that starts a container whose image the site doesn't allow any more, or whose project
// lacks its data.
func (tx *Tx) checkStart(container, project string, s *spec.Spec, status *Status, visitor string) error {
	if err := tx.checkVersionStart(container, s); err != nil {
		return err
	}
	if err := tx.checkDataAtStart(project, s, visitor); err != nil {
		return err
	}
	allowed, err := tx.ImageAllowed(s.Image())
	if err != nil {
		return err
	}
	if allowed {
		return tx.checkPushedStart(project, s, status)
	}
	return fault.New(fault.Conflict, tx.worded(msg.New("The app cannot start, because the image %s is no longer "+
		"allowed on this site. Choose another image, or ask an administrator to allow it.", fullImage(s.Image()))))
}

// fullImage is the form of an image's name in which patterns are compared with it: with registry, and with a tag or
// digest. It is empty for what is no name.
func fullImage(image string) string {
	named, err := reference.ParseNormalizedNamed(image)
	if err != nil {
		return ""
	}
	if digested, ok := named.(reference.Digested); ok { // then Docker doesn't look at the tag
		return named.Name() + "@" + digested.Digest().String()
	}
	return reference.TagNameOnly(named).String()
}

// MatchImage reports whether an image's name fits a pattern of the allow-list: * in it stands for any characters but /,
// ** for any. What a pattern leaves out is added to it as Docker does to names, but for the tag: without one, all tags
// and digests fit. One that has a tag fits no name with a digest, because Docker goes by the digest alone.
func MatchImage(pattern, image string) bool {
	full := fullImage(image)
	if full == "" {
		return false
	}
	name, version := splitImage(full)
	wantName, wantVersion := splitImage(normalPattern(pattern))
	return glob(wantName, name) && (wantVersion == "" || glob(wantVersion, version))
}

// splitImage cuts off the tag or digest, with the character before it. A tag before a digest says nothing.
func splitImage(image string) (name, version string) {
	if i := strings.IndexByte(image, '@'); i >= 0 {
		name, _ = splitImage(image[:i])
		return name, image[i:]
	}
	if i := strings.LastIndexByte(image, ':'); i > strings.LastIndexByte(image, '/') {
		return image[:i], image[i:]
	}
	return image, ""
}

const (
	dockerHub      = "docker.io"
	dockerHubAlias = "index.docker.io"
)

// normalPattern adds the registry and the library that Docker takes for granted. A pattern that begins with ** is about
// all registries already.
func normalPattern(p string) string {
	if strings.HasPrefix(p, "**") {
		return p
	}
	host, rest, ok := strings.Cut(p, "/")
	if !ok || !strings.ContainsAny(host, ".:") && host != "localhost" && strings.ToLower(host) == host {
		host, rest = dockerHub, p
	}
	if host == dockerHubAlias {
		host = dockerHub
	}
	if host == dockerHub && !strings.Contains(rest, "/") && !strings.HasPrefix(rest, "**") {
		rest = "library/" + rest
	}
	return host + "/" + rest
}

// validImagePattern reports whether some image's name could fit. Zeros can stand wherever * may, also in a port.
func validImagePattern(p string) bool {
	name, version := splitImage(p)
	if strings.HasPrefix(version, "@") && strings.Contains(version, "*") {
		return false
	}
	for strings.Contains(name, "**") {
		name = strings.ReplaceAll(name, "**", "*")
	}
	_, err := reference.ParseNormalizedNamed(strings.ReplaceAll(name+version, "*", "0"))
	return err == nil
}

// glob reports whether a pattern fits the whole text, in time of the product of their lengths at most.
func glob(pattern, text string) bool {
	// fits[i] says that what was seen of the pattern fits the first i bytes of the text.
	fits := make([]bool, len(text)+1)
	fits[0] = true
	for pattern != "" {
		c := pattern[0]
		across := strings.HasPrefix(pattern, "**")
		pattern = pattern[1:]
		switch {
		case across:
			pattern = pattern[1:]
			for i := range len(text) {
				fits[i+1] = fits[i+1] || fits[i]
			}
		case c == '*':
			for i := range len(text) {
				fits[i+1] = fits[i+1] || fits[i] && text[i] != '/'
			}
		default:
			for i := len(text); i > 0; i-- {
				fits[i] = fits[i-1] && text[i-1] == c
			}
			fits[0] = false
		}
	}
	return fits[len(text)]
}
