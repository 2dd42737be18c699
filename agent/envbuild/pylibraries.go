package envbuild

import (
	"context"
	"debug/elf"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// libraryDir has links to the system libraries that wheels need. The environment's whole lib directory must not be on
// the search path, because it would replace the libraries of the image's own programs.
const libraryDir = prefix + "/kiosc/lib"

// systemLibraries has the Conda packages of the libraries that wheels expect of a desktop system.
var systemLibraries = map[string][]string{
	"libEGL.so.1":         {"libegl"},
	"libGL.so.1":          {"libgl"},
	"libICE.so.6":         {"xorg-libice"},
	"libSM.so.6":          {"xorg-libsm"},
	"libX11.so.6":         {"xorg-libx11"},
	"libXext.so.6":        {"xorg-libxext"},
	"libXrender.so.1":     {"xorg-libxrender"},
	"libatomic.so.1":      {"libgcc"},
	"libexpat.so.1":       {"libexpat"},
	"libfontconfig.so.1":  {"fontconfig", "fonts-conda-forge"},
	"libfreetype.so.6":    {"freetype"},
	"libglib-2.0.so.0":    {"libglib"},
	"libgobject-2.0.so.0": {"libglib"},
	"libgomp.so.1":        {"libgomp"},
	"libgthread-2.0.so.0": {"libglib"},
	"libstdc++.so.6":      {"libstdcxx"},
	"libxcb.so.1":         {"libxcb"},
}

// addSystemLibraries installs the libraries that uv's packages link to.
func (p *python) addSystemLibraries(ctx context.Context) error {
	needed := p.neededLibraries()
	var specs []string
	for _, library := range needed {
		for _, name := range systemLibraries[library] {
			if _, ok := p.conda.installed.find(name); !ok && !slices.Contains(specs, name) {
				specs = append(specs, name)
			}
		}
	}
	if len(specs) > 0 {
		s, _, err := p.solveMost(ctx, []string{"python"}, specs)
		if err != nil {
			return p.explain(ctx, err)
		}
		if err := p.install(ctx, s); err != nil {
			return err
		}
	}
	// An older libstdc++ would break the image's programs, and the interpreter finds the environment's anyway.
	return p.linkLibraries(slices.DeleteFunc(needed, func(name string) bool { return name == "libstdc++.so.6" }))
}

func (p *python) neededLibraries() []string {
	needed := make(map[string]bool)
	for _, d := range p.distributions() {
		if !d.fromUV() {
			continue
		}
		files, _ := os.ReadFile(filepath.Join(d.dir, "RECORD"))
		for line := range strings.Lines(string(files)) {
			if file, _, _ := strings.Cut(line, ","); strings.Contains(filepath.Base(file), ".so") {
				for _, library := range importedLibraries(filepath.Join(p.sitePackages(), file)) {
					needed[library] = true
				}
			}
		}
	}
	return slices.DeleteFunc(slices.Sorted(maps.Keys(needed)), func(name string) bool {
		return systemLibraries[name] == nil
	})
}

// importedLibraries returns nothing for a file that is no shared library.
func importedLibraries(path string) []string {
	file, err := elf.Open(path)
	if err != nil {
		return nil
	}
	defer file.Close()
	libraries, _ := file.ImportedLibraries()
	return libraries
}

func (p *python) linkLibraries(names []string) error {
	if len(names) == 0 {
		return nil
	}
	if err := os.MkdirAll(libraryDir, 0o755); err != nil {
		return err
	}
	for _, name := range names {
		if err := os.Symlink("../../lib/"+name, filepath.Join(libraryDir, name)); err != nil {
			return err
		}
	}
	return p.export("LD_LIBRARY_PATH", `"${LD_LIBRARY_PATH:+$LD_LIBRARY_PATH:}"`+libraryDir)
}
