// Package versionarchive writes and reads the archive of a published version: a tar file in the OCI image layout, which
// docker load accepts. docs/internals/volumes.md describes the format.
//
// Code, dependencies, volumes and small files are stored once, as layers of images that are ready to run.
//
// Invariants:
//   - Every release reads every earlier format. testdata has an archive of each.
//   - Read trusts nothing: it computes every digest, and returns only content that the file contains.
//   - No layer is held in memory, and no name from the file is used as a path.
//   - The index comes last, so a truncated file is neither loaded nor imported.
package versionarchive

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/spec"
)

// Format is the format that this release writes. It increases if an earlier release would import an archive wrongly.
const Format = 1

// MediaType is that of an archive.
const MediaType = "application/x-tar"

// Names in the tar file, and annotations in its manifests. They are part of the format.
const (
	metadataFile = "kiosc-version.json"
	indexFile    = "index.json"

	metadataAnnotation = "kiosc.version.metadata" // of a manifest: the digest of metadataFile
	contentAnnotation  = "kiosc.version.content"  // of a layer: one of the following
	pathAnnotation     = "kiosc.version.path"     // of a layer: the directory that has the content

	codeContent         = "code"
	dependenciesContent = "dependencies"
	volumeContent       = "volume:" // followed by the name
	filesContent        = "files"
)

// Metadata describes a version. It has no secret values and nothing about users.
type Metadata struct {
	Format    int       `json:"format"`
	Title     string    `json:"title"`
	Version   string    `json:"version"`
	Published time.Time `json:"published"`
	// ID and URL are those on the site that has exported the version.
	ID    string `json:"id"`
	URL   string `json:"url,omitempty"`
	Image Image  `json:"image"`
	// Settings are the container's fields that have a value, as in the REST API.
	Settings     map[string]json.RawMessage `json:"settings"`
	Dependencies bool                       `json:"dependencies,omitempty"`
	Volumes      []Volume                   `json:"volumes,omitempty"`
	// FileHost is the host name in the URLs of the small files.
	FileHost string `json:"file_host,omitempty"`
	Files    []File `json:"files,omitempty"`
}

// Image identifies the runtime image.
type Image struct {
	// Config is the digest of its configuration.
	Config string `json:"config"`
	// RegistryDigest is for information only, because the archive cannot prove it.
	RegistryDigest string `json:"registry_digest,omitempty"`
	Platform       string `json:"platform"`
}

// Volume is a frozen volume.
type Volume struct {
	Name string `json:"name"`
	Path string `json:"path"`
}

// File is a frozen small file.
type File struct {
	ID          string `json:"id"`
	Name        string `json:"name"`
	ContentType string `json:"content_type"`
	Size        int64  `json:"size"`
	Digest      string `json:"digest"`
}

// portable removes the settings that have a meaning only on one site, or that can identify its users.
func portable(s *spec.Spec) {
	s.Constraints, s.Labels, s.RegistryUser, s.RegistryPassword, s.Volumes = nil, nil, "", "", nil
	s.PackagesUpdated = ""
}

// SetSpec sets the title and the settings. It omits empty fields, so that an earlier release need not know them.
func (m *Metadata) SetSpec(s spec.Spec) (err error) {
	portable(&s)
	m.Title, m.Settings = s.Title, make(map[string]json.RawMessage)
	for _, f := range spec.Fields {
		if f.Value.Text(&s) == f.Value.Text(new(spec.Spec)) {
			continue
		}
		value := f.Value.JSON(&s)
		if f.Name == "environment" { // apps can see the order of keys in nested objects
			if value, err = maskedEnvironment(&s); err != nil {
				return err
			}
		}
		m.Settings[f.Name] = encode(value)
	}
	return nil
}

func maskedEnvironment(s *spec.Spec) (map[string]json.RawMessage, error) {
	env, err := spec.ParseEnvironment(s.Environment)
	for _, name := range s.SecretKeys {
		if _, ok := env[name]; ok {
			env[name] = encode(spec.Masked)
		}
	}
	return env, err
}

// Spec returns the settings, which the caller must validate.
func (m *Metadata) Spec() (s spec.Spec, err error) {
	unknown := maps.Clone(m.Settings)
	for _, f := range spec.Fields {
		raw, ok := m.Settings[f.Name]
		if !ok {
			continue
		}
		delete(unknown, f.Name)
		var compact bytes.Buffer // indentation must not count towards the limits
		_ = json.Compact(&compact, raw)
		f.Value.SetJSON(&s, func(v any) bool {
			ok = json.Unmarshal(compact.Bytes(), v) == nil
			return ok
		})
		if !ok {
			return s, damaged(msg.New("the setting %s has the wrong type", f.Name))
		}
	}
	if len(unknown) > 0 {
		return s, fault.New(fault.Invalid, msg.New("The archive uses the setting %s, which this release of Kiosc "+
			"does not have. Ask an administrator to upgrade Kiosc.",
			Shown(slices.Min(slices.Collect(maps.Keys(unknown))))))
	}
	portable(&s)
	return s, nil
}

// Omissions lists what the app needs, but the archive does not contain.
func Omissions(s *spec.Spec) (list []msg.Text) {
	for _, name := range s.SecretKeys {
		list = append(list, msg.New("the value of the secret variable %s", name))
	}
	for _, d := range s.DataMounts {
		list = append(list, msg.New("the data mount %s at %s", d.Mount, d.Path))
	}
	return list
}

var notInName = regexp.MustCompile(`[^a-z0-9]+`)

// slug returns a text as part of a file, image or container name.
func slug(text, fallback string) string {
	text = notInName.ReplaceAllString(strings.ToLower(text), "-")
	if text = strings.Trim(text[:min(len(text), 40)], "-"); text == "" {
		return fallback
	}
	return text
}

func (m *Metadata) name() string { return slug(m.Title, "app") + "-" + slug(m.Version, "version") }

// FileName is the name that the README expects the archive to have.
func (m *Metadata) FileName() string { return m.name() + ".tar" }

// imageName is in a domain that cannot exist, so Docker never pulls somebody else's image instead.
func (m *Metadata) imageName() string {
	return "kiosc.invalid/archive/" + slug(m.Title, "app") + ":" + slug(m.Version, "version")
}

func (m *Metadata) fileServerName() string { return m.imageName() + "-files" }

// encode is for values that have only JSON's own types.
func encode(v any) []byte {
	var out bytes.Buffer
	to := json.NewEncoder(&out)
	to.SetEscapeHTML(false)
	_ = to.Encode(v)
	return bytes.TrimSpace(out.Bytes())
}

// Shown returns a text from an archive for a message: quoted, printable and short.
func Shown(text string) string { return fmt.Sprintf("%.100q", text) }

func damaged(why msg.Text) error {
	return fault.New(fault.Invalid, msg.New("The archive is incomplete or damaged: %s. Download or export it again.",
		why))
}
