package apps

import (
	"encoding/json"
	"path"

	"kiosc/cluster/environment"
	"kiosc/cluster/spec"
)

// builtPath has the environment's tools first, also for a shell that does not pass through the entrypoint.
const builtPath = spec.DependenciesPath + "/bin:/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"

// WithEnvironment returns the built variant of a runtime's settings: Kiosc builds the interpreter and the packages on
// a plain base image. The command stays the same.
func WithEnvironment(s spec.Spec, f environment.Framework) spec.Spec {
	s.Repository, s.Tag = environment.BaseRepository, environment.BaseTag
	s.InstallCommand, s.LockFile = f.Command(), ""
	s.Entrypoint = path.Join(spec.DependenciesPath, environment.RunFile)
	byName := make(map[string]any)
	_ = json.Unmarshal(s.Environment, &byName) // it is valid or empty
	// These locate the packages of the image variant.
	delete(byName, "PYTHONUSERBASE")
	delete(byName, "R_LIBS")
	byName["PATH"], byName["LANG"] = builtPath, "C.UTF-8"
	s.Environment, _ = json.Marshal(byName) // it came from JSON
	return s
}
