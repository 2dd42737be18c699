package derive

import (
	"iter"
	"path"
	"regexp"
	"slices"
	"strings"

	"kiosc/cluster/environment"
	"kiosc/cluster/msg"
)

const maxIncludes = 50

var (
	lineComment    = regexp.MustCompile(`(^|\s)#.*`)
	optionLine     = regexp.MustCompile(`^(--[a-z-]+|-[a-zA-Z])[\s=]*(.*)$`)
	trailingOption = regexp.MustCompile(`\s--([a-z-]+)[\s=]+(\S+)`)
	condaExport    = regexp.MustCompile(`^[\w.+-]+=[^=\s<>]+=[^=\s]+$`)
	pinnedLine     = regexp.MustCompile(`(?m)^\s*[\w.-]+(\[.*\])?\s*=(=\s*)?\d[^*\s]*(\s|$)`)

	// ignoredOptions change how pip works, but not what it installs.
	ignoredOptions = set(`--prefer-binary --require-hashes --no-cache-dir --upgrade -U --use-feature --only-binary`)
)

// logicalLines joins continued lines and removes comments. It yields the number of each first line.
func logicalLines(text string) iter.Seq2[int, string] {
	return func(yield func(int, string) bool) {
		var joined strings.Builder
		number, first := 0, 1
		for line := range strings.Lines(text + "\n\n") {
			number++
			line, continued := strings.CutSuffix(strings.TrimSpace(lineComment.ReplaceAllString(line, "")), `\`)
			joined.WriteString(" " + line)
			if continued {
				continue
			}
			if whole := strings.TrimSpace(joined.String()); whole != "" && !yield(first, whole) {
				return
			}
			joined.Reset()
			first = number + 1
		}
	}
}

func (p *planner) readPinnedRequirements(file string) bool {
	return pinnedLine.MatchString(p.text(file, maxLock)) && p.readRequirements(file)
}

// readRequirements is false for a file without entries, which leaves the decision to the next source.
func (p *planner) readRequirements(file string) bool {
	reader := pipReader{planner: p}
	reader.include(position{file: file}, file, false)
	text := p.text(file, maxLock)
	if input := p.find(path.Dir(file), "requirements.in"); input != "" && strings.Contains(text, "requirements.in") {
		p.settled[input] = true // the file was compiled from it
	}
	p.locked[environment.Python] = strings.Contains(text, "--hash")
	return reader.entries > 0
}

// pipReader reads the lines of a requirements file and of those that it includes.
type pipReader struct {
	*planner
	included       []inclusion
	lines, entries int
	// links are the directories of --find-links, and linked has their archives by package.
	links  []string
	linked map[string][]string
}

type inclusion struct {
	file       string
	constraint bool
}

// include reads a file once, which also ends a cycle.
func (p *pipReader) include(from position, file string, constraint bool) {
	if slices.Contains(p.included, inclusion{file, constraint}) {
		return
	}
	if p.included = append(p.included, inclusion{file, constraint}); len(p.included) > maxIncludes {
		p.fail(from, msg.New("Requirements can include up to %d files. Combine them.", maxIncludes))
		return
	}
	p.use(file)
	text := p.text(file, maxLock)
	var exported []condaEntry
	for number, line := range logicalLines(text) {
		if p.lines++; p.lines > 10*maxRequirements {
			p.failTooMany(position{file, number})
		}
		if p.err != nil {
			return
		}
		if at := (position{file, number}); condaExport.MatchString(line) {
			p.entries++
			exported = append(exported, condaEntry{at, line})
		} else {
			p.line(at, line, constraint)
		}
	}
	// Such a list names no channels, so its builds can be those of any.
	p.addCondaEntries(exported, condaOrigin{exported: true, foreign: true})
}

func (p *pipReader) line(at position, line string, constraint bool) {
	if option := optionLine.FindStringSubmatch(line); option != nil {
		p.option(at, option[1], strings.Trim(option[2], `"'`), constraint)
		return
	}
	if line == "@EXPLICIT" {
		p.fail(at, "Explicit Conda lists are not supported. Create environment.yml with: conda env export "+
			"--from-history")
		return
	}
	r, ok := p.parse(at, trailingOption.ReplaceAllString(line, ""))
	if !ok {
		return
	}
	for _, option := range trailingOption.FindAllStringSubmatch(line, -1) {
		if option[1] == "hash" {
			r.Hashes = append(r.Hashes, strings.ToLower(option[2]))
		} else {
			p.option(at, "--"+option[1], option[2], constraint)
		}
	}
	p.entries++
	r.Constraint = constraint
	if normalize(r.Name) == "python" && r.URL == "" {
		p.warnAbout(at.file, "python", "Skipped, because it is not a package. Put the version in .python-version.")
		return
	}
	p.findInLinks(&r)
	p.addPython(at, r)
}

func (p *pipReader) option(at position, name, value string, constraint bool) {
	switch name {
	case "-r", "--requirement", "-c", "--constraint":
		target := relative(path.Dir(at.file), value)
		if !p.exists(target) {
			p.fail(at, "The included file is not in the folder. Add it, or deploy the folder that contains both files.")
			return
		}
		p.include(at, target, constraint || name == "-c" || name == "--constraint")
	case "-e", "--editable":
		if !strings.ContainsAny(value, `/\`) && !strings.HasPrefix(value, ".") {
			value = "./" + value
		}
		p.line(at, strings.TrimLeft(value, "-"), constraint)
	case "-i", "--index-url":
		p.addIndex(at, "", value, environment.DefaultIndex)
	case "--extra-index-url":
		p.addIndex(at, "", value, "")
	case "-f", "--find-links":
		if dir := relative(path.Dir(at.file), value); p.isDir(dir) && len(p.links) < maxRepositories {
			p.addLinks(dir)
		} else {
			p.addIndex(at, "", value, environment.FindLinks)
		}
	default:
		if !ignoredOptions[name] {
			p.warnAbout(at.file, name[:min(len(name), 40)], "These options are not used.")
		}
	}
}

// findInLinks gives a requirement the path of its archive, if the directories of --find-links have exactly one.
func (p *pipReader) findInLinks(r *environment.Requirement) {
	found := slices.DeleteFunc(slices.Clone(p.linked[normalize(r.Name)]), func(file string) bool {
		return !strings.Contains(path.Base(file), "-"+r.Version)
	})
	if len(found) == 1 && r.URL == "" && !r.Constraint {
		r.URL, r.Version, r.Range = found[0], "", ""
	}
}

func (p *pipReader) addLinks(dir string) {
	if p.linked == nil {
		p.linked = map[string][]string{}
	}
	p.links = append(p.links, dir)
	for _, file := range p.below(dir, ".whl", ".gz", ".zip") {
		name, _ := nameInLocation(file)
		if files := p.linked[normalize(name)]; len(files) < maxListed && !slices.Contains(files, file) {
			p.linked[normalize(name)] = append(files, file)
		}
	}
}
