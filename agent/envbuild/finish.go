package envbuild

import (
	"cmp"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"

	"kiosc/cluster/environment"
)

// activation is the start of RunFile. The function keeps the packages' scripts from changing the arguments.
const activation = `export CONDA_PREFIX=` + prefix + `
case "$PATH" in "$CONDA_PREFIX/bin:"*) ;; *) export PATH="$CONDA_PREFIX/bin:$PATH" ;; esac
export LANG="${LANG:-C.UTF-8}" USER="${USER:-kiosc}"
if [ ! -d "$HOME" ] || [ ! -w "$HOME" ]; then
	export HOME="${TMPDIR:-/tmp}/home-${UID:-app}"
	mkdir -p "$HOME" 2>/dev/null
fi
if [ -z "$SSL_CERT_FILE" ] && [ -f "$CONDA_PREFIX/ssl/cacert.pem" ]; then
	export SSL_CERT_FILE="$CONDA_PREFIX/ssl/cacert.pem"
fi
kiosc_activate() {
	for kiosc_script in "$CONDA_PREFIX"/etc/conda/activate.d/*.sh; do
		[ ! -f "$kiosc_script" ] || . "$kiosc_script"
	done
}
kiosc_activate </dev/null >/dev/null
`

// export adds a variable to RunFile. The value is a shell word.
func (b *builder) export(name, value string) error {
	b.exports = append(b.exports, "export "+name+"="+value+"\n")
	return b.writeRunFile()
}

func (b *builder) writeRunFile() error {
	shell := "/bin/bash" // many activation scripts need it
	if _, err := os.Stat(shell); err != nil {
		shell = "/bin/sh"
	}
	script := "#!" + shell + "\n" + activation + strings.Join(b.exports, "") + `exec "$@"` + "\n"
	return writeFile(filepath.Join(prefix, environment.RunFile), []byte(script), 0o755)
}

// finish records the result. The agent then normalizes the modes and times of all files; see volumefs.Seal.
func (b *builder) finish() error {
	f := &b.frozen
	f.Language, f.Architecture = b.Plan.Language, runtime.GOARCH
	interpreter := map[environment.Ecosystem]string{environment.Python: "python", environment.R: "r-base"}[f.Language]
	for _, r := range b.conda.installed {
		if slices.Contains(b.conda.replaced, pythonName(r.Name)) {
			continue
		}
		f.Packages = append(f.Packages, environment.Package{Ecosystem: environment.Conda, Name: r.Name,
			Version: r.Version, Build: r.Build, Source: b.channelOf(r), SHA256: r.SHA256})
		if r.Name == interpreter {
			f.Version = r.Version
		}
	}
	slices.SortFunc(f.Packages, func(a, b environment.Package) int {
		return cmp.Or(cmp.Compare(a.Ecosystem, b.Ecosystem), cmp.Compare(a.Name, b.Name))
	})
	if err := b.checkPrevious(); err != nil {
		return err
	}
	return writeJSON(filepath.Join(prefix, environment.FrozenFile), f)
}
