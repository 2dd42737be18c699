package derive

import (
	"path"
	"regexp"
	"slices"
	"strings"

	"kiosc/cluster/environment"
)

var (
	importStatement = regexp.MustCompile(`(?m)(?:^|[;:])[ \t]*(?:import[ \t]+([\w., \t]+)|` +
		`from[ \t]+([\w.]+)[ \t]+import\b[ \t]*(\([\w,\s]*\)|[\w, \t]*))`)
	methodCall = regexp.MustCompile(`\.(\w+)\(`)
)

// stripPython removes comments and the content of strings. It also returns the strings that name scripts.
func stripPython(code string) (stripped string, scripts []string) {
	var out strings.Builder
	for code != "" {
		i := strings.IndexAny(code, `#"'\`)
		if i < 0 {
			i = len(code)
		}
		out.WriteString(code[:i])
		code = code[i:]
		length := min(2, len(code)) // a backslash and its line break
		switch {
		case strings.HasPrefix(code, "#"):
			comment, _, _ := strings.Cut(code, "\n")
			length = len(comment)
		case strings.HasPrefix(code, `"""`) || strings.HasPrefix(code, "'''"):
			_, length = quoted(code, code[:3])
		case code != "" && code[0] != '\\':
			var text string
			text, length = quoted(code[:lineEnd(code)], code[:1])
			if strings.HasSuffix(text, ".py") {
				scripts = append(scripts, text)
			}
		}
		out.WriteByte(' ')
		code = code[length:]
	}
	return out.String(), scripts
}

// lineEnd limits a short string to its line, so that an apostrophe in a notebook's shell command hides nothing.
func lineEnd(code string) int {
	for i := 1; i < len(code); i++ {
		switch code[i] {
		case '\\':
			i++
		case '\n':
			return i
		case code[0]:
			return i + 1
		}
	}
	return len(code)
}

// imports returns the modules that code can import. "from a import b" gives "a.b", which need not be a module.
func imports(stripped string) (modules []string) {
	for _, match := range importStatement.FindAllStringSubmatch(stripped, maxRequirements) {
		prefix := match[2]
		if prefix != "" && !strings.HasSuffix(prefix, ".") {
			prefix += "."
		}
		for item := range strings.SplitSeq(match[1]+strings.Trim(match[3], "()"), ",") {
			if words := strings.Fields(item); len(words) > 0 {
				modules = append(modules, prefix+words[0])
			} else if prefix != "" {
				modules = append(modules, prefix)
			}
		}
	}
	return modules
}

// pythonScan follows imports through the folder.
type pythonScan struct {
	*planner
	queue *fileQueue
	// roots are the directories in which Python may look for modules.
	roots []string
	// codeDirs are the directories that have Python files.
	codeDirs map[string]bool
	// external has the imported modules that are not in a root.
	external map[string]bool
	// changesPath means that a module can be anywhere in the folder.
	changesPath bool
	lookups     int
}

// scanPython returns the distributions that files need, with the modules that they import.
func (p *planner) scanPython(files []string) (packages map[string]bool) {
	dir := path.Dir(p.main)
	s := &pythonScan{planner: p, queue: newFileQueue(files), external: map[string]bool{}, codeDirs: map[string]bool{},
		roots: slices.Concat(upward(dir), p.plan.ImportPaths, []string{"src"})}
	for _, file := range p.below(".", ".py") {
		s.codeDirs[path.Dir(file)] = true
	}
	s.queue.add(p.below(path.Join(dir, "pages"), ".py")...)
	s.follow(".", strings.TrimSuffix(p.main, path.Ext(p.main)), "/") // the packages that contain the main file
	packages = map[string]bool{}
	for file := range s.queue.all {
		stripped, scripts := stripPython(p.code(file).python)
		s.changesPath = s.changesPath || strings.Contains(stripped, "sys.path")
		for _, module := range sortedSet(imports(stripped)) {
			s.resolve(file, module)
		}
		for _, script := range scripts {
			s.queue.add(p.resolveFile(file, script)...)
		}
		for _, call := range methodCall.FindAllStringSubmatch(stripped, -1) {
			for _, name := range impliedByPythonCall[call[1]] {
				packages[name] = true
			}
		}
	}
	// A package that is known only by its URL can provide any unfamiliar module.
	opaque := slices.ContainsFunc(p.sortedRequirements(), func(r environment.Requirement) bool { return r.Unnamed })
	for module := range s.external {
		top, _, _ := strings.Cut(module, ".")
		if name := distribution(module); name != "" && (!opaque || wellKnown(top)) {
			packages[name] = true
		}
	}
	return packages
}

func (s *pythonScan) resolve(from, module string) {
	if s.lookups += len(s.roots); s.lookups > 5*maxSteps || len(module) > maxValue {
		return
	}
	dir := path.Dir(from)
	if name := strings.TrimLeft(module, "."); name != module {
		s.follow(path.Join(dir, strings.Repeat("../", len(module)-len(name)-1)), name, ".")
		return
	}
	top, _, _ := strings.Cut(module, ".")
	roots := s.roots
	if extension(from) == ".ipynb" {
		roots = append([]string{dir}, roots...)
	}
	if slices.ContainsFunc(roots, func(root string) bool { return s.follow(root, module, ".") }) ||
		standardModules[top] {
		return
	}
	// A page named after the library that it shows, such as pages/plotly.py, does not import itself.
	for _, file := range s.named[strings.ToLower(top)+".py"] {
		if file != from && (s.changesPath || path.Dir(file) == dir && !wellKnown(top)) && !auxiliary(file) &&
			s.follow(path.Dir(file), module, ".") {
			return
		}
	}
	if s.changesPath {
		for _, file := range s.named["__init__.py"] {
			if s.lookups++; path.Base(path.Dir(file)) == top && s.follow(path.Dir(path.Dir(file)), module, ".") {
				return
			}
		}
	}
	// A directory without __init__.py is a package too, unless one of its name is installed.
	if !wellKnown(top) &&
		slices.ContainsFunc(roots, func(root string) bool { return s.codeDirs[path.Join(root, top)] }) {
		return
	}
	s.external[module] = true
}

// follow queues the files that Python runs to import a module from a directory, and reports whether there are any.
func (s *pythonScan) follow(dir, module, separator string) (found bool) {
	for part := range strings.SplitSeq(module, separator) {
		dir = path.Join(dir, part)
		for _, file := range []string{dir + ".py", path.Join(dir, "__init__.py")} {
			if s.exists(file) {
				s.queue.add(file)
				found = true
			}
		}
		if !s.isDir(dir) {
			break
		}
	}
	return found
}
