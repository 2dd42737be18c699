// Package launcher has the commands of the built-in runtimes. Each is a short script that finds the app in the main
// file and serves it. Containers store their command, so a change here affects only new ones.
//
// Invariants:
//   - A command works in a runtime's image and in a built environment, and needs only the framework's packages.
//   - It reads MAIN_FILE and CONTAINER_PORT, and contacts no other host.
//   - No script contains a single quote, so the stored command is as readable as the file.
package launcher

import (
	"embed"
	"strings"
)

//go:embed scripts
var scripts embed.FS

// Python returns a command that runs common.py and then the named scripts.
func Python(names ...string) string {
	return "python3 -c " + quoted(append([]string{"common.py"}, names...))
}

// provideActivate keeps R from exiting if .Rprofile sources renv's script, but the folder lacks it. The script has
// nothing to do, because Kiosc installs the packages. quarto.sh has the same line.
const provideActivate = `! grep -qs renv/activate.R .Rprofile || { mkdir -p renv && touch -a renv/activate.R; }`

// R returns a command that runs the named scripts. The shell passes them in a variable, because Rscript splits and
// limits the text of -e.
func R(names ...string) string {
	return `sh -c '` + provideActivate +
		`; LAUNCHER=$0 exec Rscript -e "eval(parse(text = Sys.getenv(\"LAUNCHER\")))"' ` + quoted(names)
}

// JupyterConfig returns the start of a command. It adds the named scripts to the configuration of a Jupyter server,
// and then runs the rest of the command.
func JupyterConfig(names ...string) string {
	return `sh -c 'folder=$(mktemp -d) && printf %s "$0" > "$folder/jupyter_server_config.py" && ` +
		`export JUPYTER_CONFIG_PATH="${JUPYTER_CONFIG_PATH:+$JUPYTER_CONFIG_PATH:}$folder"; exec "$@"' ` + quoted(names)
}

// Shell returns a command that runs a script.
func Shell(name string) string { return "sh -c " + quoted([]string{name}) }

func quoted(names []string) string {
	var parts []string
	for _, name := range names {
		text, err := scripts.ReadFile("scripts/" + name)
		if err != nil {
			panic(err) // the names are constants
		}
		parts = append(parts, string(text))
	}
	return "'\n" + strings.Join(parts, "\n") + "'"
}
