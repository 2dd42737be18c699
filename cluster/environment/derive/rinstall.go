package derive

import (
	"path"
	"strings"

	"kiosc/cluster/environment"
)

// installers has the functions that install packages, with the type of reference that each takes.
var installers = map[string]string{
	"install.packages": "", "install_cran": "", "install_version": "", "biocLite": "", "pkg_install": "", "pak": "",
	"BiocManager::install": "", "renv::install": "", "install_bioc": "bioc::", "install_github": "github::",
	"install_gitlab": "gitlab::", "install_bitbucket": "bitbucket::", "install_git": "git::", "install_url": "url::",
	"install_local": "local::", "p_load_gh": "github::", "p_install_gh": "github::",
}

func installer(namespace, function string) (prefix string, ok bool) {
	if prefix, ok = installers[function]; !ok {
		prefix, ok = installers[namespace+"::"+function]
	}
	return prefix, ok
}

// installation is a call that installs packages.
type installation struct {
	rCall
	prefix string
	// packages is the index of the expression that names them, or -1.
	packages int
}

func (s *rScript) installations() (found []installation) {
	for _, c := range s.calls {
		if prefix, ok := installer(c.namespace, c.function); ok {
			found = append(found, installation{c, prefix, c.argument(0, "pkgs", "pkg", "package", "packages", "repo",
				"url")})
		} else if applyFunctions[c.function] {
			applied := c.argument(1, "FUN", ".f")
			if prefix, ok := installer(s.at(applied).text, s.at(s.unqualified(applied)).text); ok {
				found = append(found, installation{c, prefix, c.argument(0, "X", ".x")})
			}
		}
	}
	return found
}

func (p *planner) readInstallScript(file string) bool {
	s := parseR(p.text(file, maxDeclaration))
	declares := false
	for _, call := range s.installations() {
		at := position{file, int(s.at(call.index).line)}
		literals := s.values(call.packages)
		if len(literals) == 0 && call.packages >= 0 {
			p.warn(at, "Kiosc does not run this script, and cannot tell which packages this call installs. Write "+
				"their names as strings.")
		}
		for _, literal := range literals {
			p.addInstalled(position{file, int(s.at(literal).line)}, s, &call, s.at(literal).text)
			declares = true
		}
		p.readInstallOptions(at, s, &call)
	}
	for _, c := range s.calls {
		if c.function == "options" {
			for _, address := range s.strings(c.argument(-1, "repos")) {
				p.addRRepository(position{file, int(s.at(c.index).line)}, "", address)
			}
		}
		// pacman installs what it loads.
		if c.function == "p_load" {
			for _, name := range s.loaded(&c) {
				p.addReference(position{file, int(s.at(c.index).line)}, name, nil)
				declares = true
			}
		}
	}
	if declares {
		p.use(file)
	}
	return declares
}

func (p *planner) addInstalled(at position, s *rScript, call *installation, reference string) {
	if call.function == "install_version" {
		version := strings.Join(strings.Fields(s.option(&call.rCall, 1, "version")), "")
		if call.argument(-1, "package") >= 0 && version == "" {
			version = s.option(&call.rCall, 0, "version")
		}
		reference += "@" + version
	}
	p.addReference(at, call.prefix+strings.TrimSpace(reference), map[string]string{
		"RemoteRef":    s.option(&call.rCall, -1, "ref"),
		"RemoteSubdir": s.option(&call.rCall, -1, "subdir"),
		"RemoteHost":   s.option(&call.rCall, -1, "host"),
	})
}

func (p *planner) readInstallOptions(at position, s *rScript, call *installation) {
	for _, address := range s.strings(call.argument(-1, "repos")) {
		p.addRRepository(at, "", address)
	}
	if version := s.option(&call.rCall, -1, "version"); call.namespace == "BiocManager" && version != "" {
		p.use(at.file)
		p.limit(at, environment.R, p.setBioconductor(at, version))
	}
}

// readRhinoDependencies reads the library calls with which a rhino app declares its packages.
func (p *planner) readRhinoDependencies(file string) bool {
	if p.find(path.Dir(file), "rhino.yml") == "" {
		return false
	}
	s := parseR(p.text(file, maxDeclaration))
	for _, c := range s.calls {
		for _, name := range s.loaded(&c) {
			p.use(file)
			p.add(position{file, int(s.at(c.index).line)}, environment.Requirement{Ecosystem: environment.R,
				Name: name})
		}
	}
	return p.settled[file]
}
