package derive

import (
	"path"
	"slices"
	"strings"

	"kiosc/cluster/environment"
)

var (
	baseRPackages = set(`R base compiler datasets graphics grDevices grid methods parallel splines stats stats4 tcltk
		tools translations utils`)
	// recommendedRPackages come with most installations of R, so lock files often lack them.
	recommendedRPackages = set(`boot class cluster codetools foreign KernSmooth lattice MASS Matrix mgcv nlme nnet rpart
		spatial survival`)
	// impliedByRCall has the packages that a function needs, but that its own package only suggests.
	impliedByRCall = table(`geom_hex=hexbin stat_binhex=hexbin stat_bin_hex=hexbin geom_quantile=quantreg
		coord_map=mapproj map_data=maps geom_sf=sf mean_cl_boot=Hmisc mean_cl_normal=Hmisc mean_sdl=Hmisc
		includeMarkdown=markdown Read10X_h5=hdf5r`)
	// developerTools are called by scripts that install or publish an app, not by the app.
	developerTools = set("rsconnect renv pak remotes BiocManager usethis")
	rExtensions    = []string{".r", ".rmd", ".qmd"}
)

// loaded returns the packages that a call such as library loads.
func (s *rScript) loaded(c *rCall) (packages []string) {
	literally := func(i int) []string {
		if t := s.at(i); t.kind == nameToken && !s.characterOnly(c) && (s.is(i+1, ",") || s.is(i+1, ")")) {
			return []string{t.text}
		}
		return s.strings(i)
	}
	switch {
	case c.function == "library" || c.function == "require":
		return literally(c.argument(0, "package"))
	case c.function == "requireNamespace" || c.function == "loadNamespace":
		return s.strings(c.argument(0, "package"))
	case c.function == "p_load" || c.function == "shelf":
		packages = s.strings(c.argument(-1, "char"))
		for _, i := range c.unnamed() {
			if s.steps++; s.steps < maxSteps {
				packages = append(packages, literally(i)...)
			}
			s.steps += len(c.arguments)
		}
	case c.function == "use" && c.namespace == "box":
		for _, a := range c.arguments {
			if !s.is(a.value+1, "/") { // a path is a module of the app
				packages = append(packages, s.at(a.value).text)
			}
		}
	case applyFunctions[c.function]:
		switch s.at(s.unqualified(c.argument(1, "FUN", ".f"))).text {
		case "library", "require", "requireNamespace", "p_load":
			return s.strings(c.argument(0, "X", ".x"))
		}
	}
	return packages
}

// packages returns the names of all packages that a script uses.
func (s *rScript) packages() (packages []string) {
	for i, t := range s.rTokens {
		if t.kind != symbolToken && s.isNamespace(i) && !developerTools[t.text] {
			if _, installs := installer(t.text, s.at(i+2).text); !installs {
				packages = append(packages, t.text)
			}
		}
	}
	for _, c := range s.calls {
		packages = append(append(packages, s.loaded(&c)...), impliedByRCall[c.function]...)
	}
	return packages
}

// loadsUnknownFiles reports whether a script runs files whose names it computes.
func (s *rScript) loadsUnknownFiles() bool {
	return slices.ContainsFunc(s.calls, func(c rCall) bool {
		switch {
		case c.function == "source" || c.function == "sys.source":
			last := min(int(s.at(c.index+1).end), c.index+40)
			return !slices.ContainsFunc(s.rTokens[c.index:last], namesRFile)
		case applyFunctions[c.function]:
			return s.at(c.argument(1, "FUN", ".f")).text == "source"
		}
		return c.namespace == "rhino" || c.namespace == "box" || c.function == "sourceDirectory" ||
			c.function == "runApp" ||
			c.function == "shinyAppDir"
	})
}

func namesRFile(t token) bool {
	name := path.Base(t.text)
	return t.kind == stringToken && slices.Contains(rExtensions, extension(name)) && isNameByte(name[0]) &&
		name[0] != '.'
}

// rEntryPoints are the files that R frameworks load by convention.
func (p *planner) rEntryPoints() []string {
	dir := path.Dir(p.main)
	files := append([]string{p.main}, p.below(path.Join(dir, "R"), ".r")...)
	for _, name := range []string{"global.R", "ui.R", "server.R"} {
		files = append(files, p.find(dir, name))
	}
	return append(files, p.rPackageCode...)
}

// scanR returns the packages that files use, with the files that they lead to. Other scripts, such as those that have
// prepared the app's data, often need large packages that the app does not.
func (p *planner) scanR(files []string) (packages map[string]bool) {
	packages = map[string]bool{}
	queue, whole := newFileQueue(files), false
	for file := range queue.all {
		s := parseR(p.code(file).r)
		for _, name := range s.packages() {
			packages[name] = true
		}
		p.noteInstallations(file, s, packages)
		for _, t := range s.rTokens {
			if namesRFile(t) {
				queue.add(p.resolveFile(file, t.text)...)
			}
		}
		if !whole && s.loadsUnknownFiles() {
			whole = true
			queue.add(p.below(path.Dir(p.main), ".r")...)
		}
	}
	return packages
}

// noteInstallations handles apps that install their own packages, which they cannot do once they are deployed.
func (p *planner) noteInstallations(file string, s *rScript, packages map[string]bool) {
	for _, call := range s.installations() {
		for _, reference := range s.strings(call.packages) {
			_, label := remoteFields("github", reference)
			if validName(environment.R, reference) {
				packages[reference] = true
			} else if plainName.MatchString(label) && !p.installs(environment.R, label) {
				p.warnAbout(file, label, "The code installs these packages from Git, which a deployed app cannot do. "+
					"Move the calls to install.R, or use renv.lock.")
			}
		}
	}
}

// resolveFile returns the files that a string in a script can mean. The script may build the rest of the path.
func (p *planner) resolveFile(from, name string) []string {
	for _, dir := range []string{path.Dir(p.main), path.Dir(from), "."} {
		if file := p.find(dir, name); file != "" {
			return []string{file}
		}
	}
	similar := p.named[strings.ToLower(path.Base(name))]
	return slices.DeleteFunc(slices.Clone(similar[:min(len(similar), maxListed)]), auxiliary)
}
