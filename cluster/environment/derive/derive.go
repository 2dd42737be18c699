// Package derive finds the environment that a folder needs.
package derive

import (
	"path"
	"slices"
	"strings"

	"kiosc/cluster/bundle"
	"kiosc/cluster/environment"
)

// Plan returns what the app with a main file needs. mainFile is optional. read returns the content of a regular file.
func Plan(index bundle.Index, read func(bundle.File) ([]byte, error), mainFile string,
	f environment.Framework) (environment.Plan, error) {
	plan := environment.Plan{Language: environment.Python,
		Interpreter: environment.Interpreter{Version: "3.12", Origin: environment.FromDefault}}
	if len(f) > 0 && strings.HasPrefix(f[0], "r:") {
		plan.Language, plan.Interpreter.Version = environment.R, "4.4"
	}
	for _, word := range f {
		ecosystem, name, _ := strings.Cut(word, ":")
		plan.Requirements = append(plan.Requirements, environment.Requirement{
			Ecosystem: environment.Ecosystem(ecosystem), Name: name, Origin: environment.FromRuntime})
	}
	return plan, nil
}

// Unused returns the paths of the dependency files at the top of a folder, other than the used ones.
func Unused(index bundle.Index, used ...string) (paths []string) {
	for _, file := range index {
		if path.Dir(file.Path) == "." && !slices.Contains(used, file.Path) && slices.Contains([]string{"renv.lock",
			"requirements.txt", "pyproject.toml", "environment.yml"}, file.Path) {
			paths = append(paths, file.Path)
		}
	}
	return paths
}
