package derive

import (
	"cmp"
	"encoding/json"
	"maps"
	"regexp"
	"slices"
	"strings"

	"kiosc/cluster/environment"
)

// maxInferred limits the packages that come from the code.
const maxInferred = 300

// code is the code of a script, a document or a notebook.
type code struct {
	r, python string
	rKernel   bool
}

// code is empty for a file that cannot be read, because the trial decides whether the app works.
func (p *planner) code(file string) code {
	if c, ok := p.codes[file]; ok || !p.exists(file) {
		return c
	}
	limit := int64(maxScript)
	if extension(file) == ".ipynb" {
		limit = maxLock
	}
	raw, ok := p.content(file, limit, &p.codeRead)
	text, err := decode(raw)
	var c code
	switch extension(file) {
	case ".r":
		c.r = text
	case ".py":
		c.python = text
	case ".rmd", ".qmd":
		c = documentCode(text)
	case ".ipynb":
		c, err = notebookCode(text)
	default:
		return c
	}
	if !ok || err != nil {
		p.warnAbout(environment.FromCode, file, "These files were not searched for packages, because they are "+
			"damaged, too large or too many. Declare their packages in a dependency file.")
	}
	p.codes[file] = c
	return c
}

var (
	chunkStart   = regexp.MustCompile("^[\\s>]*```+\\s*\\{([A-Za-z]+)(.*)\\}")
	chunkEnd     = regexp.MustCompile("^[\\s>]*```+\\s*$")
	notEvaluated = regexp.MustCompile(`\beval\s*=\s*F(ALSE)?\b|#\|\s*eval:\s*false`)
	inlineR      = regexp.MustCompile("`(?:r|\\{r\\}) ([^`]+)`")
	frontMatter  = regexp.MustCompile(`(?s)^\s*---\s*\n(.*?)\n(---|\.\.\.)`)
	outputFormat = regexp.MustCompile(`(?m)^(?:output:)?\s+([\w.]+::\w+)`)
)

// documentCode returns the chunks of an R Markdown or Quarto document that run.
func documentCode(text string) code {
	var chunk, r, python strings.Builder
	var start []string
	if header := frontMatter.FindString(text); header != "" {
		for _, format := range outputFormat.FindAllStringSubmatch(header, -1) {
			r.WriteString(format[1] + "\n")
		}
	}
	for line := range strings.Lines(text) {
		switch {
		case start == nil:
			start = chunkStart.FindStringSubmatch(line)
			for _, inline := range inlineR.FindAllStringSubmatch(line, -1) {
				if start == nil && !strings.ContainsAny(inline[1], `"'`) { // an open quote would hide the next chunk
					r.WriteString(inline[1] + "\n")
				}
			}
		case !chunkEnd.MatchString(line):
			chunk.WriteString(line)
		default:
			if engine := strings.ToLower(start[1]); notEvaluated.MatchString(start[2] + "\n" + chunk.String()) {
				chunk.Reset()
			} else if engine == "r" {
				r.WriteString(childDocument.FindString(start[2]) + "\n" + chunk.String())
			} else if engine == "python" {
				python.WriteString(chunk.String())
			}
			chunk.Reset()
			start = nil
		}
	}
	return code{r: r.String(), python: python.String()}
}

var (
	childDocument = regexp.MustCompile(`child\s*=\s*("[^"]+"|'[^']+')`)
	// pythonCell matches the cell magics whose body is Python.
	pythonCell = regexp.MustCompile(`^%%(time|capture|prun|opts|output)`)
)

func notebookCode(text string) (code, error) {
	var notebook struct {
		Metadata struct {
			Kernelspec   struct{ Name, Language string }
			LanguageInfo struct{ Name string } `json:"language_info"`
		}
		Cells []struct {
			Type   string `json:"cell_type"`
			Source any
		}
	}
	if err := json.Unmarshal([]byte(text), &notebook); err != nil {
		return code{}, err
	}
	var cells []string
	for _, cell := range notebook.Cells {
		o := options{"source": cell.Source}
		source := o.text("source") + strings.Join(o.texts("source"), "")
		if cell.Type == "code" && (!strings.HasPrefix(source, "%%") || pythonCell.MatchString(source)) {
			cells = append(cells, source)
		}
	}
	kernel := notebook.Metadata.Kernelspec
	switch strings.ToLower(cmp.Or(kernel.Language, notebook.Metadata.LanguageInfo.Name, kernel.Name, "python")) {
	case "r", "ir":
		return code{r: strings.Join(cells, "\n"), rKernel: true}, nil
	case "python", "python3":
		return code{python: strings.Join(cells, "\n")}, nil
	}
	return code{}, nil
}

// fileQueue yields each file once, including those that are added meanwhile.
type fileQueue struct {
	files []string
	seen  map[string]bool
}

func newFileQueue(files []string) *fileQueue {
	q := &fileQueue{seen: map[string]bool{"": true}}
	q.add(files...)
	return q
}

func (q *fileQueue) add(files ...string) {
	for _, file := range files {
		if !q.seen[file] {
			q.seen[file], q.files = true, append(q.files, file)
		}
	}
}

func (q *fileQueue) all(yield func(string) bool) {
	for i := 0; i < len(q.files); i++ {
		if !yield(q.files[i]) {
			return
		}
	}
}

// addFromCode adds the packages that the code needs and no file declares.
func (p *planner) addFromCode() {
	files := []string{p.main}
	if p.main == "" {
		files = p.below(".", ".ipynb")
	}
	if p.plan.Language == environment.R {
		p.addInferred(environment.R, p.scanR(append(files, p.rEntryPoints()...)))
		return
	}
	p.addInferred(environment.Python, p.scanPython(files))
	// As on Binder, install.R asks for R even before there is a notebook for it.
	if p.main == "" && p.nearest("install.R") != "" ||
		slices.ContainsFunc(files, func(file string) bool { return p.code(file).rKernel }) {
		p.readDeclarations(environment.R)
		if file := p.nearest("runtime.txt"); file != "" && !p.settled[file] {
			p.readVersionFile(file)
		}
		if !p.installs(environment.R, "IRkernel") {
			p.add(position{file: environment.FromRuntime}, environment.Requirement{Ecosystem: environment.R,
				Name: "IRkernel"})
		}
		p.addInferred(environment.R, p.scanR(files))
	}
}

func (p *planner) addInferred(language environment.Ecosystem, packages map[string]bool) {
	file, added := p.declared[language], 0
	provided := p.provided(language)
	for _, name := range slices.Sorted(maps.Keys(packages)) {
		id := key(language, name)
		if r := p.requirements[id]; r != nil && r.Unnamed && language == environment.R && validName(language, name) {
			r.Name, r.Unnamed = name, false
		}
		switch {
		case !validName(language, name) || language == environment.R && baseRPackages[name] || p.own[id]:
		case p.installs(language, name) || provided[id]:
		case p.locked[language] && !recommendedRPackages[name]:
			p.warnAbout(file, name, "The code uses these packages, but the file does not list them, so they are not "+
				"installed. If the app needs them, generate the file again.")
		case added == maxInferred:
			p.warn(position{file: environment.FromCode}, "Too many packages are named. Declare those that the app "+
				"needs in a dependency file.")
		default:
			added++
			p.use(environment.FromCode)
			p.add(position{file: environment.FromCode}, environment.Requirement{Ecosystem: language, Name: name})
			if file != "" && !p.locked[language] {
				p.warnAbout(file, name, "The code uses these packages, but the file does not list them. Kiosc "+
					"installs them if it finds them. Add them to the file.")
			}
		}
	}
}

// provided returns the keys of the packages that need no entry of their own, because the declared ones bring them.
func (p *planner) provided(language environment.Ecosystem) map[string]bool {
	provided := map[string]bool{}
	if p.declared[language] == "" {
		return provided
	}
	var queue []string
	for _, r := range p.requirements {
		switch {
		case r.Constraint && !p.locked[language]:
		case r.Ecosystem == language || r.Ecosystem == environment.Conda && language == environment.Python:
			queue = append(queue, r.Name)
		case r.Ecosystem == environment.Conda:
			queue = append(queue, rPackageInConda.ReplaceAllString(r.Name, ""))
		}
	}
	for ; len(queue) > 0; queue = queue[1:] {
		if id := key(language, queue[0]); !provided[id] {
			provided[id] = true
			queue = append(queue, brings[language][strings.ToLower(queue[0])]...)
			if language == environment.Python {
				for _, name := range sameImport(normalize(queue[0])) {
					provided[key(language, name)] = true
				}
			}
		}
	}
	return provided
}
