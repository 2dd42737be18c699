package summary_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/bundle"
	"kiosc/cluster/environment"
	"kiosc/cluster/environment/summary"
	"kiosc/cluster/msg"
	"kiosc/cluster/oci"
)

// of takes alternating paths and contents.
func of(t *testing.T, s summary.Settings, folder ...string) (_ summary.Summary, warnings string) {
	t.Helper()
	var files []bundle.File
	content := make(map[string][]byte)
	for i := 0; i < len(folder); i += 2 {
		content[folder[i]] = []byte(folder[i+1])
		b := oci.BlobOf(content[folder[i]])
		files = append(files, bundle.File{Path: folder[i], Size: b.Size, Digest: b.Digest})
	}
	index, err := bundle.NewIndex(files)
	require.NoError(t, err)
	found, err := summary.Of(index, func(f bundle.File) ([]byte, error) { return content[f.Path], nil }, s)
	require.NoError(t, err)
	return found, strings.Join(msg.Strings(found.Warnings), "\n")
}

func pythonImage() summary.Settings {
	return summary.Settings{
		Repository:     "python",
		Tag:            "3.12-slim",
		InstallCommand: "pip install",
		LockFile:       "requirements.txt",
		MainFile:       "app.py",
		Framework:      environment.Framework{"python:dash"},
		StockImage:     true,
	}
}

func TestImage_ListsOnlyTheLockFile(t *testing.T) {
	found, warnings := of(t, pythonImage(), "app.py", "import dash", "requirements.txt", "six==1.17",
		"environment.yml", "dependencies: [numpy]")
	require.Equal(t, &summary.Dependencies{
		Language:      environment.Python,
		Version:       "3.12",
		VersionSource: summary.FromImage,
		Sources:       []string{"requirements.txt"},
		Packages: []summary.Package{
			{Name: "dash", Ecosystem: "python", Source: "runtime"},
			{Name: "six", Version: "1.17", Ecosystem: "python", Source: "requirements.txt"},
		},
	}, found.Dependencies)
	require.Regexp(t, `^[^\n]*ignored[^\n]*: environment.yml.$`, warnings)
}

func TestImage_Warnings(t *testing.T) {
	for want, folder := range map[string][]string{
		`^$`:                                  {"app.py", "import dash, os", ".python-version", "3.12.4"},
		`code uses pandas, but.*no requirem`:  {"app.py", "import dash, pandas"},
		`needs Python 3.9 .*has version 3.12`: {"app.py", "", "runtime.txt", "python-3.9"},
		`ignored.*pyproject.toml`:             {"app.py", "", "pyproject.toml", "[broken"},
	} {
		_, warnings := of(t, pythonImage(), folder...)
		require.Regexp(t, want, warnings)
	}
}

func TestImage_ComparesTheVersionOfR(t *testing.T) {
	s := summary.Settings{InstallCommand: "renv", LockFile: "renv.lock", MainFile: "app.R",
		Framework: environment.Framework{"r:shiny"}}
	for image, want := range map[string]string{
		"rocker/shiny:4.4.2":             `needs R 4.6.1 \(from renv.lock\), but .* has version 4.4.2`,
		"ghcr.io/rocker/r-ver:4.6.0":     `^$`,
		"registry.example.org/own-r:2.1": `needs R 4.6.1 .* Check that the image`,
	} {
		s.Repository, s.Tag, _ = strings.Cut(image, ":")
		_, warnings := of(t, s, "app.R", "", "renv.lock", `{"R": {"Version": "4.6.1"}, "Packages": {}}`)
		require.Regexp(t, want, warnings, image)
	}
}
