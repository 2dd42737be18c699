package mirror

import (
	"archive/tar"
	"archive/zip"
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/klauspost/compress/zstd"
	"github.com/stretchr/testify/require"
)

const contrib = "/src/contrib/"

// Package is a small package that a test defines.
type Package struct {
	Name, Version string
	// Needs are its dependencies, in the notation of its ecosystem.
	Needs []string
	// Files has the content by path, such as greet.py, R/text.R or bin/tool.
	Files map[string]string
}

// AddWheel adds a pure Python package to the Python index.
func (s *Server) AddWheel(p Package) {
	s.t.Helper()
	stem := strings.ReplaceAll(p.Name, "-", "_") + "-" + p.Version
	metadata := fmt.Sprintf("Metadata-Version: 2.1\nName: %s\nVersion: %s\n", p.Name, p.Version)
	for _, need := range p.Needs {
		metadata += "Requires-Dist: " + need + "\n"
	}
	files := map[string]string{
		stem + ".dist-info/METADATA": metadata,
		stem + ".dist-info/WHEEL":    "Wheel-Version: 1.0\nRoot-Is-Purelib: true\nTag: py3-none-any\n",
		stem + ".dist-info/RECORD":   "",
	}
	maps.Copy(files, p.Files)
	files[stem+".dist-info/RECORD"] = strings.Join(slices.Sorted(maps.Keys(files)), ",,\n") + ",,\n"
	project := strings.ToLower(strings.NewReplacer("_", "-", ".", "-").Replace(p.Name))
	s.AddFile(PythonIndex+"/"+project+"/"+stem+"-py3-none-any.whl", s.zip(files))
}

// BioconductorRelease returns the software repository of a release such as 3.20, for AddRPackage.
func BioconductorRelease(release string) string {
	return Bioconductor + "/packages/" + release + "/bioc"
}

// AddRPackage adds a source package that exports everything to a repository such as CRAN. See AddRArchive.
func (s *Server) AddRPackage(repository string, p Package) {
	s.t.Helper()
	files := map[string]string{
		p.Name + "/DESCRIPTION": rRecord(p) + "Title: Test\nDescription: A test.\nLicense: MIT\n",
		p.Name + "/NAMESPACE":   "exportPattern(\".\")\n",
	}
	for name, content := range p.Files {
		files[p.Name+"/"+name] = content
	}
	var archive bytes.Buffer
	s.tar(gzip.NewWriter(&archive), files)
	s.AddRArchive(repository, p, archive.Bytes())
}

// AddRArchive adds an existing source package. It becomes the current version, and earlier ones stay in Archive.
func (s *Server) AddRArchive(repository string, p Package, archive []byte) {
	s.t.Helper()
	dir, name := repository+contrib, p.Name+"_"+p.Version+".tar.gz"
	s.AddFile(dir+name, archive)
	s.AddFile(dir+"Archive/"+p.Name+"/"+name, archive)
	former := regexp.MustCompile(`(?ms)^Package: ` + regexp.QuoteMeta(p.Name) + `\n.*?\n\n`)
	s.AddFile(dir+"PACKAGES", append(former.ReplaceAll(s.read(dir+"PACKAGES"), nil), rRecord(p)+"\n"...))
}

func rRecord(p Package) string {
	record := fmt.Sprintf("Package: %s\nVersion: %s\n", p.Name, p.Version)
	if len(p.Needs) > 0 {
		record += "Imports: " + strings.Join(p.Needs, ", ") + "\n"
	}
	return record
}

// AddConda adds a package for all architectures to a channel other than conda-forge. Its files are executable.
func (s *Server) AddConda(channel string, p Package) {
	s.t.Helper()
	record := map[string]any{
		"name":         p.Name,
		"version":      p.Version,
		"build":        "0",
		"build_number": 0,
		"depends":      append([]string{}, p.Needs...),
		"noarch":       "generic",
		"subdir":       "noarch",
	}
	paths := []map[string]any{}
	for name, content := range p.Files {
		paths = append(paths, map[string]any{
			"_path":         name,
			"path_type":     "hardlink",
			"sha256":        fmt.Sprintf("%x", sha256.Sum256([]byte(content))),
			"size_in_bytes": len(content),
		})
	}
	stem := p.Name + "-" + p.Version + "-0"
	archive := s.zip(map[string]string{
		"metadata.json":            `{"conda_pkg_format_version": 2}`,
		"pkg-" + stem + ".tar.zst": s.zstd(p.Files),
		"info-" + stem + ".tar.zst": s.zstd(map[string]string{
			"info/index.json": string(s.json(record)),
			"info/paths.json": string(s.json(map[string]any{"paths": paths, "paths_version": 1})),
		}),
	})
	record["size"], record["sha256"] = len(archive), fmt.Sprintf("%x", sha256.Sum256(archive))
	s.AddFile(Conda+"/"+channel+"/noarch/"+stem+".conda", archive)
	s.changeIndex(channel, func(packages map[string]any) { packages[stem+".conda"] = record })
}

// changeIndex creates the channel if necessary.
func (s *Server) changeIndex(channel string, change func(packages map[string]any)) {
	path := Conda + "/" + channel + "/noarch/repodata.json"
	index := map[string]map[string]any{"info": {"subdir": "noarch"}, "packages": {}, "packages.conda": {}}
	if former := s.read(path); former != nil {
		require.NoError(s.t, json.Unmarshal(former, &index))
	}
	change(index["packages.conda"])
	s.AddFile(path, s.json(index))
}

func (s *Server) json(value any) []byte {
	encoded, err := json.Marshal(value)
	require.NoError(s.t, err)
	return encoded
}

func (s *Server) zip(files map[string]string) []byte {
	var buffer bytes.Buffer
	archive := zip.NewWriter(&buffer)
	for _, name := range slices.Sorted(maps.Keys(files)) {
		w, err := archive.CreateHeader(&zip.FileHeader{Name: name, Method: zip.Deflate})
		require.NoError(s.t, err)
		_, err = io.WriteString(w, files[name])
		require.NoError(s.t, err)
	}
	require.NoError(s.t, archive.Close())
	return buffer.Bytes()
}

func (s *Server) zstd(files map[string]string) string {
	var archive strings.Builder
	compressed, err := zstd.NewWriter(&archive)
	require.NoError(s.t, err)
	s.tar(compressed, files)
	return archive.String()
}

// tar closes the writer.
func (s *Server) tar(to io.WriteCloser, files map[string]string) {
	archive := tar.NewWriter(to)
	for _, name := range slices.Sorted(maps.Keys(files)) {
		require.NoError(s.t, archive.WriteHeader(&tar.Header{Name: name, Mode: 0o755, Size: int64(len(files[name]))}))
		_, err := io.WriteString(archive, files[name])
		require.NoError(s.t, err)
	}
	require.NoError(s.t, archive.Close())
	require.NoError(s.t, to.Close())
}
