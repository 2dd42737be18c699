package envbuild

import (
	"cmp"
	"context"
	"regexp"
	"slices"
	"strings"

	"kiosc/cluster/environment"
)

var (
	uvHash    = regexp.MustCompile("Hash mismatch for `([^`]+)`")
	uvBuild   = regexp.MustCompile("Failed to (?:download and )?build `([^`]+)`")
	uvFetch   = regexp.MustCompile("(?:Failed to fetch: `|for url \\(|unable to access ')(https?://[^`')]+)")
	uvMissing = regexp.MustCompile(`([\w.-]+) was not found in the package registry|there (?:is no version|are no ` +
		`versions) of ([\w.-]+\S*)|only ([\w.-]+)[<>=]\S* is available and you require`)
)

// mentions reports whether uv's output names a package.
func mentions(output, name string) bool {
	return regexp.MustCompile(`(^|[^\w.-])` + regexp.QuoteMeta(pythonName(name)) + `\.?([^\w.-]|$)`).MatchString(output)
}

// diagnose explains a failure of uv.
func (p *python) diagnose(ctx context.Context, output string, err error) error {
	if m := uvHash.FindStringSubmatch(output); m != nil {
		return fail(environment.HashMismatch, output, withoutLogins(m[1]))
	}
	built := uvBuild.FindStringSubmatch(output)
	if built != nil && strings.Contains(output, "The build backend returned an error") {
		return fail(environment.CompileError, output, withoutLogins(built[1]))
	}
	missing := uvMissing.FindStringSubmatch(output)
	unsolved := strings.Contains(output, "No solution found")
	if unsolved && missing == nil {
		return fail(environment.Conflict, output, p.mentioned(output)...)
	}
	subject := "pip"
	if missing != nil {
		subject = cmp.Or(missing[1], missing[2], missing[3])
	}
	// Without the index, Conda's explanation is the better one.
	if p.conflict != nil && (missing == nil || mentions(strings.Join(p.conflict.Subjects, " "), specName(subject))) {
		return p.conflict
	}
	if cause := p.downloadFailure(ctx, output, specName(subject)); cause != nil {
		return cause
	}
	switch {
	case missing != nil:
		return p.missing(output, p.declaration(subject))
	case built != nil && strings.Contains(output, "Git operation failed"):
		return fail(environment.MissingPackage, output, withoutLogins(built[1]))
	case built != nil:
		return fail(environment.CompileError, output, withoutLogins(built[1]))
	}
	return err
}

// downloadFailure finds the server that uv could not use. uv reports a refused login as a missing package.
func (p *python) downloadFailure(ctx context.Context, output, name string) error {
	m := uvFetch.FindStringSubmatch(output)
	for _, r := range p.indexes() {
		if m == nil && !strings.Contains(output, "No solution found") ||
			m != nil && !strings.HasPrefix(withoutLogins(m[1]), withoutLogins(r.url)) {
			continue
		}
		if err := p.probe(ctx, r, "/"+name+"/"); err != nil {
			return err
		}
		if m != nil {
			return r.fail(environment.Unreachable, output)
		}
	}
	if m == nil {
		return nil
	}
	r := repository{url: m[1]}
	if err := p.probe(ctx, r, ""); err != nil {
		return err
	}
	return r.fail(environment.IncompleteMirror, output)
}

// mentioned returns the requirements that uv's output names.
func (p *python) mentioned(output string) (list []string) {
	for _, r := range p.requirements {
		if mentions(output, r.Name) {
			list = append(list, r.String())
		}
	}
	for _, r := range p.builder.requirements(environment.Conda) {
		if p.declaredInConda(r.Name) && mentions(output, r.Name) {
			list = append(list, r.Name+" "+cmp.Or(r.Version, r.Range))
		}
	}
	return slices.Compact(list)
}

// declaration returns the requirement of a package as the folder has it.
func (p *python) declaration(subject string) string {
	for _, r := range p.requirements {
		if pythonName(r.Name) == specName(subject) {
			return r.String()
		}
	}
	return subject
}
