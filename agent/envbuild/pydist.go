package envbuild

import (
	"bufio"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"kiosc/cluster/environment"
)

// distribution is an installed Python package.
type distribution struct {
	// dir has its metadata.
	dir, version string
	requires     []string
}

func (p *python) sitePackages() string {
	return filepath.Join(prefix, "lib", "python"+minorOf(p.version), "site-packages")
}

// distributions returns the installed packages by normalized name.
func (p *python) distributions() map[string]distribution {
	all := make(map[string]distribution)
	dirs, _ := filepath.Glob(filepath.Join(p.sitePackages(), "*.*-info"))
	for _, dir := range dirs {
		for _, file := range []string{"METADATA", "PKG-INFO", ""} {
			if name, d := readMetadata(filepath.Join(dir, file)); name != "" {
				d.dir = dir
				all[name] = d
				break
			}
		}
	}
	return all
}

// readMetadata returns an empty name if it cannot read the file.
func readMetadata(file string) (name string, d distribution) {
	content, err := os.Open(file)
	if err != nil {
		return "", d
	}
	defer content.Close()
	for lines := bufio.NewScanner(content); lines.Scan() && lines.Text() != ""; {
		switch key, value, _ := strings.Cut(lines.Text(), ": "); key {
		case "Name":
			name = pythonName(strings.TrimSpace(value))
		case "Version":
			d.version = strings.TrimSpace(value)
		case "Requires-Dist":
			d.requires = append(d.requires, value)
		}
	}
	return name, d
}

var requiresDist = regexp.MustCompile(`^([\w.-]+)\s*(?:\[([^\]]*)\])?\s*\(?([^;()@]*)\)?\s*;(.*)$`)

// extraRequirements returns what the package needs only for these extras.
func (d distribution) extraRequirements(extras []string, python string) (list []environment.Requirement) {
	for _, line := range d.requires {
		m := requiresDist.FindStringSubmatch(line)
		if m == nil || markerHolds(m[4], python, "") ||
			!slices.ContainsFunc(extras, func(extra string) bool { return markerHolds(m[4], python, extra) }) {
			continue
		}
		list = append(list, environment.Requirement{Ecosystem: environment.Python, Name: m[1],
			Extras: strings.Fields(strings.ReplaceAll(m[2], ",", " ")), Range: strings.TrimSpace(m[3])})
	}
	return list
}

// String returns the requirement as in requirements.txt, without its URL, marker and hashes.
func (r *requirement) String() string {
	text := r.Name
	if len(r.Extras) > 0 && !r.Constraint {
		text += "[" + strings.Join(r.Extras, ",") + "]"
	}
	switch {
	case r.URL != "":
		return text
	case r.Version != "":
		return text + "==" + r.Version
	}
	return text + r.Range
}

// forgetBuildPaths removes the build directories that Conda packages name as their origin, and that uv would report.
// It also marks the packages as Conda's, although uv may have built them.
func forgetBuildPaths(dists map[string]distribution) error {
	for _, d := range dists {
		if !strings.HasSuffix(d.dir, ".dist-info") {
			continue
		}
		if err := os.Remove(filepath.Join(d.dir, "direct_url.json")); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		if d.fromUV() {
			if err := writeFile(filepath.Join(d.dir, "INSTALLER"), []byte("conda\n"), 0o644); err != nil {
				return err
			}
		}
	}
	return nil
}

// plainVersion matches the versions that Conda and Python write in the same way.
var plainVersion = regexp.MustCompile(`^\d+(\.\d+)*$`)

// correctVersions repairs the Conda packages whose Python metadata says 0.0.0, because they were built without their
// Git tags. Otherwise uv would replace them, and programs that check their version, such as Quarto, would refuse them.
func correctVersions(dists map[string]distribution, installed solution) error {
	for name, d := range dists {
		conda := pythonName(cmp.Or(renamed(name), name))
		i := slices.IndexFunc(installed, func(r record) bool { return pythonName(r.Name) == conda })
		if i < 0 || d.version != "0.0.0" || !strings.HasSuffix(d.dir, "-0.0.0.dist-info") {
			continue
		}
		if version := installed[i].Version; version != d.version && plainVersion.MatchString(version) {
			if err := d.setVersion(version); err != nil {
				return fmt.Errorf("correcting the version of %s: %w", name, err)
			}
		}
	}
	return nil
}

var metadataHash = regexp.MustCompile(`(?m)(\.dist-info/METADATA),[^\r\n]*`)

// setVersion changes the version in the metadata, and in the name of its directory.
func (d distribution) setVersion(version string) error {
	dir := strings.TrimSuffix(d.dir, d.version+".dist-info") + version + ".dist-info"
	err := editFile(filepath.Join(d.dir, "METADATA"), func(text string) string {
		return strings.Replace(text, "\nVersion: "+d.version, "\nVersion: "+version, 1)
	})
	if err != nil {
		return err
	}
	err = editFile(filepath.Join(d.dir, "RECORD"), func(text string) string {
		text = strings.ReplaceAll(text, filepath.Base(d.dir)+"/", filepath.Base(dir)+"/")
		return metadataHash.ReplaceAllString(text, "$1,,")
	})
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return os.Rename(d.dir, dir)
}

func editFile(file string, edit func(string) string) error {
	content, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	return writeFile(file, []byte(edit(string(content))), 0o644)
}

func (d distribution) fromUV() bool {
	installer, _ := os.ReadFile(filepath.Join(d.dir, "INSTALLER"))
	return strings.TrimSpace(string(installer)) == "uv"
}

// commitMark follows the URL of a Git requirement in the Source of its package.
const commitMark = " commit "

// freeze lists the packages that uv has installed, instead of the Conda packages that they have replaced.
func (p *python) freeze(before map[string]distribution) error {
	for name, d := range p.distributions() {
		if !d.fromUV() {
			continue
		}
		source, err := p.sourceOf(name, d)
		if err != nil {
			return err
		}
		p.frozen.Packages = append(p.frozen.Packages,
			environment.Package{Ecosystem: environment.Python, Name: name, Version: d.version, Source: source})
		if _, replaced := before[name]; replaced {
			p.conda.replaced = append(p.conda.replaced, pythonName(cmp.Or(renamed(name), name)))
		}
	}
	return nil
}

// sourceOf also removes the credentials and the times that uv has recorded.
func (p *python) sourceOf(name string, d distribution) (string, error) {
	if err := dropFromRecord(d.dir, "uv_cache.json"); err != nil {
		return "", err
	}
	var declared environment.Requirement
	for _, r := range p.requirements {
		if pythonName(r.Name) == name && r.URL+r.Repository != "" {
			declared = r.Requirement
		}
	}
	file := filepath.Join(d.dir, "direct_url.json")
	content, err := os.ReadFile(file)
	if err != nil {
		return cmp.Or(declared.Repository, "PyPI"), nil
	}
	var direct struct {
		URL string
		VCS struct {
			Commit string `json:"commit_id"`
		} `json:"vcs_info"`
	}
	if err := json.Unmarshal(content, &direct); err != nil {
		return "", err
	}
	source := withoutLogins(cmp.Or(declared.URL, direct.URL))
	if direct.VCS.Commit != "" {
		source += commitMark + direct.VCS.Commit
	}
	return source, writeFile(file, []byte(withoutLogins(string(content))), 0o644)
}

// dropFromRecord deletes a metadata file, and its line with its hash in RECORD.
func dropFromRecord(dir, name string) error {
	if os.Remove(filepath.Join(dir, name)) != nil {
		return nil // most packages do not have it
	}
	return editFile(filepath.Join(dir, "RECORD"), func(text string) string {
		return strings.Join(slices.DeleteFunc(strings.SplitAfter(text, "\n"), func(line string) bool {
			return strings.HasPrefix(line, filepath.Base(dir)+"/"+name+",")
		}), "")
	})
}
