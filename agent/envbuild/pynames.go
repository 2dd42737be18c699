package envbuild

import (
	"context"
	"regexp"
	"slices"
	"strings"
)

var separators = regexp.MustCompile(`[-_.]+`)

// pythonName normalizes a name as PyPI does.
func pythonName(name string) string { return strings.ToLower(separators.ReplaceAllString(name, "-")) }

// condaNames has the PyPI projects that conda-forge names differently.
var condaNames = map[string]string{
	"brotli":                         "brotli-python",
	"cufflinks":                      "cufflinks-py",
	"dask":                           "dask-core",
	"docker":                         "docker-py",
	"matplotlib":                     "matplotlib-base", // without Qt
	"msgpack":                        "msgpack-python",
	"neo4j":                          "neo4j-python-driver",
	"opencv-contrib-python":          "py-opencv",
	"opencv-contrib-python-headless": "py-opencv",
	"opencv-python":                  "py-opencv",
	"opencv-python-headless":         "py-opencv",
	"psycopg-binary":                 "psycopg-c",
	"psycopg2-binary":                "psycopg2",
	"pyqt5":                          "pyqt",
	"ray":                            "ray-core",
	"rdkit-pypi":                     "rdkit",
	"redis":                          "redis-py",
	"seaborn":                        "seaborn-base",
	"soundfile":                      "pysoundfile",
	"tables":                         "pytables",
	"torch":                          "pytorch",
	"torch-geometric":                "pytorch_geometric",
	"xgboost":                        "py-xgboost",
}

// prefixedNames are called python-NAME in conda-forge. The plain name is usually a library or another program.
var prefixedNames = strings.Fields(`annoy avro blosc blosc2 build cdo confluent-kafka duckdb eccodes fastjsonschema
	flatbuffers graphviz igraph kaleido kubernetes libarchive-c lmdb sounddevice symengine tzdata wget xxhash`)

// renamed returns the Conda name of a normalized PyPI name, if it is known to differ.
func renamed(name string) string {
	if slices.Contains(prefixedNames, name) {
		return "python-" + name
	}
	return condaNames[name]
}

// condaName returns the package that may provide a PyPI project, or "" if no channel has one.
func (b *builder) condaName(ctx context.Context, project string) string {
	name := pythonName(project)
	spellings := []string{name, strings.ReplaceAll(name, "-", "_"), strings.ReplaceAll(name, "-", "."),
		strings.Replace(name, "-", ".", 1), strings.ToLower(project)}
	if other := renamed(name); other != "" {
		spellings = []string{other}
	}
	for _, c := range b.conda.channels {
		x := b.indexOf(ctx, c)
		// If there are several spellings, the others are usually abandoned.
		best := slices.MaxFunc(spellings, func(a, b string) int { return len(x.releases(a)) - len(x.releases(b)) })
		if x[best] != nil {
			return best
		}
	}
	return ""
}

// isPythonPackage tells a Python package, or a metapackage for one, from a program that only has the same name.
func (s solution) isPythonPackage(name string) bool {
	r, _ := s.find(name)
	return slices.ContainsFunc(r.Depends, func(spec string) bool {
		other := specName(spec)
		return other == "python" ||
			other != name && strings.Contains(pythonName(other), pythonName(name)) && s.needsPython(other)
	})
}

func (s solution) needsPython(name string) bool {
	r, _ := s.find(name)
	return slices.ContainsFunc(r.Depends, func(spec string) bool { return specName(spec) == "python" })
}
