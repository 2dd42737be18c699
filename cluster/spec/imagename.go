package spec

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"kiosc/cluster/validate"

	"github.com/distribution/reference"

	"kiosc/cluster/msg"
	"kiosc/cluster/notation"
)

// ImageName is the reference of an image as Docker writes it. The tag may also be a digest, or empty.
func ImageName(repository, tag string) string {
	switch {
	case tag == "":
		return repository
	case digestTag.MatchString(tag):
		return repository + "@" + tag
	}
	return repository + ":" + tag
}

var digestTag = regexp.MustCompile(`^sha256:[0-9a-f]{64}$`)

// tidyTag takes a digest that was copied with the @ before it.
func tidyTag(s *Spec) {
	if digest := strings.TrimPrefix(s.Tag, "@"); digestTag.MatchString(digest) {
		s.Tag = digest
	}
}

var pullCommand = regexp.MustCompile(`^(?:[$#>]\s*)?(?:sudo\s+)?(?i:docker|podman)\s+(?:image\s+)?pull\s+`)

// normalizeImage splits a pasted reference or pull command into the repository and the tag.
func normalizeImage(s *Spec, stored []Spec) msg.Text {
	if _, err := reference.ParseNormalizedNamed(s.Image()); err == nil {
		return ""
	}
	name := pullCommand.ReplaceAllString(notation.URL(notation.Clean(s.Repository)), "")
	name = strings.TrimPrefix(name, "docker://")
	if _, err := reference.ParseNormalizedNamed(name); err != nil {
		return "" // checkImageName suggests a correction
	}
	name, tag, _ := strings.Cut(name, "@")
	if colon := strings.LastIndexByte(name, ':'); colon > strings.LastIndexByte(name, '/') {
		name, tag = name[:colon], cmp.Or(tag, name[colon+1:]) // Docker ignores a tag beside a digest
	}
	entered := notation.Clean(s.Tag)
	if tag != "" && entered != "" && entered != tag &&
		!slices.ContainsFunc(stored, func(old Spec) bool { return old.Tag == entered }) {
		return msg.New("The image name includes the tag %s, but the tag field has %s. Remove one of them.",
			tag, entered)
	}
	s.Repository, s.Tag = name, cmp.Or(tag, s.Tag)
	return ""
}

// checkImageName refuses what Docker can't pull, and says what to write instead.
func checkImageName(f validate.Result, s *Spec) {
	if s.Repository == "" {
		return
	}
	_, err := reference.ParseNormalizedNamed(s.Image())
	switch {
	// Earlier levels accept no digest as a tag, and mistake a registry's web page for an image.
	case f.Level < validate.Level3:
		if err == nil && !digestTag.MatchString(s.Tag) {
			return
		}
	case err == nil && !isWebPage(s.Repository):
		return
	}
	f.Add("repository", betterImageName(s))
}

// webPages are where people read about images, and how the names of images begin that stand in the addresses of such
// pages.
var webPages = []struct{ page, name string }{
	{"hub.docker.com/r/", ""},
	{"hub.docker.com/_/", ""},
	{"hub.docker.com/", ""},
	{"quay.io/repository/", "quay.io/"},
}

func isWebPage(repository string) bool {
	for _, at := range webPages {
		if strings.HasPrefix(repository, at.page) {
			return true
		}
	}
	return false
}

const noImageName = "This is not a valid image name. Enter a name such as nginx or registry.example.org/group/app."

// betterImageName says what to write for an image whose name can't be used.
func betterImageName(s *Spec) msg.Text {
	name := guessImageName(s.Repository)
	named, err := reference.ParseNormalizedNamed(name)
	if err != nil {
		return noImageName
	}
	familiar := reference.FamiliarName(named)
	tag := strings.TrimLeft(strings.TrimPrefix(strings.TrimPrefix(name, familiar), named.Name()), ":@")
	switch {
	case tag != "":
		return msg.New("Enter %s as the image and %s as the tag.", familiar, tag)
	case familiar == s.Repository:
		return msg.New("\"%s\" is not a valid tag or digest. Enter a tag such as latest or 1.4.", s.Tag)
	}
	return msg.New("Enter %s as the image.", familiar)
}

// guessImageName finds the name in what people copy: the address of a page, a command, or a name in capitals.
func guessImageName(text string) string {
	words := strings.Fields(text)
	if len(words) == 0 || len(words) > 1 && words[0] != "docker" && words[0] != "podman" {
		return ""
	}
	name := words[len(words)-1] // as in "docker pull nginx"
	if _, after, ok := strings.Cut(name, "://"); ok {
		name = after
	}
	if end := strings.IndexAny(name, "?#"); end >= 0 {
		name = name[:end]
	}
	name = strings.ToLower(strings.Trim(name, "/"))
	for _, at := range webPages {
		if rest, ok := strings.CutPrefix(name, at.page); ok {
			name = at.name + strings.TrimSuffix(rest, "/tags")
			break
		}
	}
	return name
}
