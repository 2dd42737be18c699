package derive

import (
	"cmp"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"kiosc/cluster/environment"
	"kiosc/cluster/msg"
)

var (
	condaSpec    = regexp.MustCompile(`^(?:(\S+)::)?([\w.+-]+)\s*(.*)$`)
	condaVersion = regexp.MustCompile(`^([<>=!~]*[\w.*+!-]+(?:[,|][<>=!~]*[\w.*+!-]+)*)` +
		`(?:[= ]([\w*][\w.*+-]{0,99}))?$`)
	operatorSpacing = regexp.MustCompile(`\s*([,|])\s*|([<>=!~])\s+`)
	channelName     = regexp.MustCompile(`^\w[\w.-]{0,99}(/\w[\w.-]{0,99}){0,2}$`)
	channelPlatform = regexp.MustCompile(`/(noarch|(linux|osx|win)-\w+)$`)
	yamlLine        = regexp.MustCompile(`line (\d+)`)
	foreignPrefix   = regexp.MustCompile(`^([A-Za-z]:|/Users/|/opt/homebrew/)`)
	rPackageInConda = regexp.MustCompile(`^(r|bioconductor)-`)

	defaultChannels = set("defaults default anaconda main free r msys2 pkgs/main pkgs/r pkgs/free pkgs/msys2")
	// otherSystems are packages that exist only for Windows or macOS.
	otherSystems = regexp.MustCompile(`^(vc|vc\d+_runtime|vs\d+_.*|vcomp\d+|ucrt|m2w?(64)?-.*|msys2-.*|` +
		`win(pty|certstore)|win_inet_pton|pywin(32.*|pty)|pyreadline3?|icc_rt|libwinpthread|pthreads-win32|` +
		`(console|powershell)_shortcut|appnope|libcxx(abi)?|pyobjc.*|python\.app|.*_(osx|win)-(arm)?64|cctools|` +
		`ld64|tapi|sigtool)$`)
	// systemLibraries differ between platforms and channels. The packages that need them bring them along.
	systemLibraries = regexp.MustCompile(`^(_.*|lib(gcc|gomp|stdcxx|gfortran|ffi|uuid|zlib|sqlite|nsl|openblas|` +
		`c?blas|lapack|iconv|intl|expat|lzma|xcrypt|edit|png|tiff|webp|deflate|xcb|brotli|glib|clang|llvm|jpeg|` +
		`sodium).*|ld_impl.*|ca-certificates|openssl|tk|sqlite|zlib|zstd|xz|bzip2|lz4-c|ncurses|readline|tzdata|` +
		`expat|jpeg|blas|mkl([-_].*)?|(intel|llvm)-openmp|tbb|python_abi|numpy-base|anaconda.*|conda([-_].*)?)$`)
)

// condaEntry is a package specification such as "bioconda::samtools=1.20".
type condaEntry struct {
	at   position
	spec string
}

// condaOrigin describes a list of packages.
type condaOrigin struct {
	// exported means that the list is the whole content of an environment.
	exported bool
	// foreign means that it is from another platform or channel, whose builds Kiosc does not have.
	foreign bool
}

// readConda reports whether environment.yml decides the packages. For R it can also only add tools or Python.
func (p *planner) readConda(file string, language environment.Ecosystem) bool {
	if !p.settled[file] {
		p.readCondaFile(file)
	}
	for _, r := range p.requirements {
		if r.Origin == file && (language == environment.Python || rPackageInConda.MatchString(r.Name)) {
			return true
		}
	}
	return false
}

func (p *planner) readCondaFile(file string) {
	var content struct {
		Channels     []string
		Dependencies []yaml.Node
		Prefix       string
		Variables    yaml.Node
	}
	if err := yaml.Unmarshal([]byte(p.text(file, maxYAML)), &content); err != nil {
		at := position{file: file}
		if match := yamlLine.FindStringSubmatch(err.Error()); match != nil {
			at.line, _ = strconv.Atoi(match[1])
		}
		p.failSyntax(at, "YAML")
		return
	}
	if len(content.Dependencies) == 0 {
		return
	}
	p.use(file)
	if len(content.Variables.Content) > 0 {
		p.warn(position{file: file}, "The variables are not used. Set them in the app's environment settings.")
	}
	origin := condaOrigin{exported: content.Prefix != "", foreign: foreignPrefix.MatchString(content.Prefix)}
	for _, channel := range content.Channels {
		p.addChannel(position{file: file}, channel)
		origin.foreign = origin.foreign || isDefaultChannel(channel)
	}
	entries, pip := p.splitCondaDependencies(file, content.Dependencies)
	for _, entry := range entries {
		if match := condaSpec.FindStringSubmatch(entry.spec); match != nil {
			origin.foreign = origin.foreign || otherSystems.MatchString(match[2])
			origin.exported = origin.exported || match[2] == "ca-certificates" && match[3] != ""
		}
	}
	p.addCondaEntries(entries, origin)
	reader := pipReader{planner: p}
	for _, entry := range pip {
		reader.line(entry.at, entry.spec, false)
	}
}

func (p *planner) splitCondaDependencies(file string, nodes []yaml.Node) (conda, pip []condaEntry) {
	entries := func(to []condaEntry, node *yaml.Node) []condaEntry {
		if node.Kind != yaml.ScalarNode {
			p.fail(position{file, node.Line}, "The entry is neither a package nor a pip: list. Correct it.")
		} else if node.Tag != "!!null" {
			return append(to, condaEntry{position{file, node.Line}, strings.TrimSpace(node.Value)})
		}
		return to
	}
	for _, node := range nodes {
		if node.Kind == yaml.MappingNode && len(node.Content) == 2 && node.Content[0].Value == "pip" &&
			(node.Content[1].Kind == yaml.SequenceNode || node.Content[1].Tag == "!!null") {
			for _, item := range node.Content[1].Content {
				pip = entries(pip, item)
			}
		} else {
			conda = entries(conda, &node)
		}
	}
	return conda, pip
}

func isDefaultChannel(channel string) bool {
	return defaultChannels[channel] || hostOf(channel) == "repo.anaconda.com" || hostOf(channel) == "repo.continuum.io"
}

// addChannel returns the name or URL by which the builder knows a channel.
func (p *planner) addChannel(at position, channel string) string {
	channel = strings.TrimPrefix(strings.TrimRight(channel, "/ "), "https://conda.anaconda.org/")
	switch channel = channelPlatform.ReplaceAllString(channel, ""); {
	case isDefaultChannel(channel):
		p.warn(position{file: at.file}, "Anaconda's default channels are read as conda-forge, because their terms of "+
			"use can require a license.")
		return ""
	case channel == "" || channel == "nodefaults":
		return ""
	case channel == "conda-forge" || channel == "bioconda" || slices.Contains(p.plan.Channels, channel):
	case len(p.plan.Channels) >= maxRepositories:
		p.fail(at, msg.New("An environment can have up to %d repositories. Remove the others.", maxRepositories))
	case channelName.MatchString(channel) || p.checkURL(at, channel):
		p.plan.Channels = append(p.plan.Channels, channel)
	}
	return channel
}

func (p *planner) addCondaEntries(entries []condaEntry, origin condaOrigin) {
	for _, entry := range entries {
		r, ok := parseCondaSpec(entry.spec)
		if !ok {
			p.fail(entry.at, "A Conda package is invalid. Write one package per entry, such as numpy, numpy=2.1 or "+
				"bioconda::samtools>=1.20.")
			return
		}
		r.Repository = p.addChannel(entry.at, r.Repository)
		p.addConda(entry.at, r, origin)
	}
}

func parseCondaSpec(spec string) (r environment.Requirement, ok bool) {
	match := condaSpec.FindStringSubmatch(spec)
	if match == nil {
		return r, false
	}
	r = environment.Requirement{Ecosystem: environment.Conda, Repository: match[1], Name: strings.ToLower(match[2])}
	versions := condaVersion.FindStringSubmatch(operatorSpacing.ReplaceAllString(match[3], "$1$2"))
	if versions == nil {
		return r, match[3] == "" && validName(r.Ecosystem, r.Name)
	}
	r.Build = versions[2]
	switch operator, version := cutOperator(versions[1]); {
	case version == "*":
	case strings.ContainsAny(version, ",|"):
		r.Range = cmp.Or(operator, "==") + version
	case (operator == "" || operator == "=" || operator == "==") && strings.HasSuffix(version, "*"):
		r.Range = "=" + strings.TrimRight(version, ".*")
	case operator == "" || operator == "==" || operator == "=" && r.Build != "" && !strings.Contains(r.Build, "*"):
		r.Version = version
	default:
		r.Range = versions[1]
	}
	return r, validName(r.Ecosystem, r.Name)
}

func (p *planner) addConda(at position, r environment.Requirement, origin condaOrigin) {
	switch {
	case r.Name == condaInterpreters[p.plan.Language] || r.Name == "r" && p.plan.Language == environment.R:
		if _, n := parseRelease(r.Version); n == 1 {
			r.Version, r.Range = "", "="+r.Version
		}
		p.limit(at, p.plan.Language, cmp.Or(r.Version, r.Range))
	case r.Build == "pypi_0":
		p.addPython(at, environment.Requirement{Ecosystem: environment.Python, Name: r.Name, Version: r.Version})
	case otherSystems.MatchString(r.Name) || origin.exported && origin.foreign && systemLibraries.MatchString(r.Name):
		p.warnAbout(at.file, r.Name, "Skipped, because these packages are specific to the system or channel from "+
			"which the file was exported. Use: conda env export --from-history")
	default:
		if origin.foreign && r.Build != "" && !strings.Contains(r.Build, "*") {
			r.Build = ""
			p.warn(position{file: at.file}, "The build strings are not used, because they can be those of another "+
				"system or channel. The versions are kept.")
		}
		p.add(at, r)
	}
}
