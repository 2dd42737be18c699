package envbuild

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"kiosc/cluster/environment"
)

// A spec is a Conda match specification, such as "numpy", "numpy ==2.1.0", "python 3.12.*" or "URL::samtools >=1.2".

func splitSpec(spec string) (name, restriction string) {
	if _, rest, ok := strings.Cut(spec, "::"); ok {
		spec = rest
	}
	if i := strings.IndexAny(spec, " =<>!~["); i >= 0 {
		return spec[:i], strings.TrimSpace(spec[i:])
	}
	return spec, ""
}

func specName(spec string) string {
	name, _ := splitSpec(spec)
	return name
}

// condaSpecs returns the specs of the plan's Conda requirements. Those from the code are optional.
func (b *builder) condaSpecs() (required, optional []string) {
	for _, r := range b.requirements(environment.Conda) {
		switch {
		case r.Constraint:
		case r.Origin == environment.FromCode:
			optional = append(optional, condaSpec(r))
		default:
			required = append(required, condaSpec(r))
		}
	}
	return required, optional
}

func condaSpec(r environment.Requirement) string {
	spec, version := strings.ToLower(r.Name), strings.ReplaceAll(r.Range, " ", "")
	if r.Version != "" {
		version = "==" + r.Version
	}
	if r.Build != "" {
		version = cmp.Or(version, "*") + " " + r.Build
	}
	if r.Repository != "" {
		if c := newChannel(r.Repository); c != nil {
			spec = c.relayURL() + "::" + spec
		}
	}
	return strings.TrimSpace(spec + " " + version)
}

// unsolvable is the solver's explanation of specs that cannot be installed together.
type unsolvable struct {
	text string
	// specs and pins are those that it blames.
	specs, pins []string
}

func (u *unsolvable) Error() string { return u.text }

// isDependency reports whether the explanation names a package below another one.
func (u *unsolvable) isDependency(name string) bool {
	return regexp.MustCompile(`(?m)^[ │]{5,}[├└]─ ` + regexp.QuoteMeta(name) + ` `).MatchString(u.text)
}

// blamed matches the top level of the solver's tree.
var blamed = regexp.MustCompile(`(?m)^ {0,4}[├└]─ (pin on )?(?:\S+::)?([\w.+-]+)`)

func newUnsolvable(text string, specs, pins []string) *unsolvable {
	u := &unsolvable{text: strings.ReplaceAll(text, "http://"+relayAddress+"/", "")}
	for _, match := range blamed.FindAllStringSubmatch(text, -1) {
		from, to := specs, &u.specs
		if match[1] != "" {
			from, to = pins, &u.pins
		}
		for _, spec := range from {
			if specName(spec) == match[2] && !slices.Contains(*to, spec) {
				*to = append(*to, spec)
			}
		}
	}
	return u
}

// solve selects packages for the specs. It keeps all that is installed, and as much of Build.Previous as it can. Pass
// its error, which can be an *unsolvable, to explain.
func (b *builder) solve(ctx context.Context, specs []string) (solution, error) {
	var fixed []string
	for _, r := range b.conda.installed {
		fixed = append(fixed, r.Name+" =="+r.Version+" "+r.Build)
	}
	for _, r := range b.requirements(environment.Conda) {
		if r.Constraint {
			fixed = append(fixed, condaSpec(r))
		}
	}
	kept := b.previousPins(ctx, specs)
	for round := 0; ; round++ {
		s, err := b.solveWith(ctx, specs, slices.Concat(fixed, kept))
		u, ok := errors.AsType[*unsolvable](err)
		if !ok || len(kept) == 0 {
			return s, err
		}
		relaxed := relax(kept, u.pins)
		if slices.Equal(relaxed, kept) && len(u.specs) > 0 && !strings.Contains(u.text, "pin on") {
			return nil, err
		}
		if kept = relaxed; len(u.pins) == 0 || round >= maxRelaxations {
			kept = nil
		}
	}
}

// solveMost is like solve, and drops the optional specs that prevent a solution. Those of a later list go first.
func (b *builder) solveMost(ctx context.Context, required []string,
	optional ...[]string) (_ solution, dropped []string, _ error) {
	without := func(specs []string) []string {
		return slices.DeleteFunc(slices.Clone(specs), func(spec string) bool { return slices.Contains(dropped, spec) })
	}
	for {
		s, err := b.solve(ctx, slices.Concat(required, without(slices.Concat(optional...))))
		u, ok := errors.AsType[*unsolvable](err)
		if !ok {
			return s, dropped, err
		}
		var drop []string
		for i := len(optional) - 1; i >= 0 && len(drop) == 0; i-- {
			drop = slices.DeleteFunc(without(optional[i]), func(spec string) bool {
				return len(u.specs) > 0 && !slices.Contains(u.specs, spec)
			})
		}
		if len(drop) == 0 {
			return nil, nil, err
		}
		logf("No compatible Conda binary: %s", strings.Join(drop, ", "))
		dropped = append(dropped, drop...)
	}
}

// solveWith runs the solver once. Pins restrict packages without requesting them.
func (b *builder) solveWith(ctx context.Context, specs, pins []string) (solution, error) {
	args := []string{"create", "--dry-run", "--json", "--prefix", workDir + "/solved", "--override-channels"}
	for _, c := range b.channelsFor(ctx, specs) {
		args = append(args, "--channel", c.relayURL())
	}
	for _, spec := range specs {
		if strings.HasPrefix(spec, "-") {
			return nil, fail(environment.MissingPackage, "", spec)
		}
	}
	cmd, err := b.micromamba(ctx, pins, append(args, specs...)...)
	if err != nil {
		return nil, err
	}
	var stdout bytes.Buffer
	cmd.Stdout = &stdout
	output, err := quietly(cmd)
	var result struct {
		Actions struct{ Link solution }
		Log     []struct{ Message string } `json:"log_history"`
	}
	decodeErr := json.Unmarshal(stdout.Bytes(), &result)
	if cause := b.conda.downloadError.Load(); err != nil && cause != nil {
		return nil, *cause
	}
	for _, line := range result.Log {
		if err != nil && strings.HasPrefix(line.Message, "Could not solve") {
			return nil, newUnsolvable(line.Message, specs, pins)
		}
		output += line.Message + "\n"
	}
	if err = cmp.Or(err, decodeErr); err != nil {
		return nil, fmt.Errorf("selecting Conda packages: %w\n%s", err, excerpt(output))
	}
	return result.Actions.Link, nil
}

// channelsFor returns only conda-forge if that is enough, because each index costs time and memory.
func (b *builder) channelsFor(ctx context.Context, specs []string) []*channel {
	all := b.conda.channels
	needsOthers := func(spec string) bool {
		name, restriction := splitSpec(spec)
		if strings.Contains(spec, "::") {
			return !strings.HasPrefix(spec, all[0].relayURL()+"::")
		}
		// A channel that the folder names, or Bioconda, can have versions that conda-forge lacks.
		return !mayMatch(b.inForge(name), restriction) ||
			slices.ContainsFunc(all[2:], func(c *channel) bool { return b.indexOf(ctx, c)[name] != nil })
	}
	if !slices.ContainsFunc(specs, needsOthers) {
		return all[:1]
	}
	return slices.DeleteFunc(slices.Clone(all), func(c *channel) bool { return len(b.indexOf(ctx, c)) == 0 })
}

// mayMatch reports whether a release can satisfy a restriction. It leaves ranges to the solver.
func mayMatch(releases []release, restriction string) bool {
	version, _, _ := strings.Cut(restriction, " ")
	wanted := strings.TrimRight(strings.TrimLeft(version, "="), ".*")
	return slices.ContainsFunc(releases, func(r release) bool {
		return wanted == "" || strings.ContainsAny(wanted, "<>!~,|*[") || sameVersion(r.version, wanted) ||
			(!strings.HasPrefix(version, "==") || strings.HasSuffix(version, "*")) && inSeries(r.version, wanted)
	})
}

// inSeries reports whether a version, such as 3.12.4, is or starts with another, such as 3.12.
func inSeries(version, series string) bool { return strings.HasPrefix(version+".", series+".") }

// sameVersion ignores trailing zeros, as Conda and Python do.
func sameVersion(a, b string) bool {
	trim := func(version string) string {
		for strings.HasSuffix(version, ".0") {
			version = strings.TrimSuffix(version, ".0")
		}
		return strings.ToLower(version)
	}
	return trim(a) == trim(b)
}

// explain converts an *unsolvable to a failure, and returns other errors unchanged.
func (b *builder) explain(ctx context.Context, err error) error {
	u, ok := errors.AsType[*unsolvable](err)
	if !ok {
		return err
	}
	logf("%s", u.text)
	var absent, all []string
	for _, spec := range slices.Concat(u.specs, u.pins) {
		name, restriction := splitSpec(spec)
		subject := strings.TrimSpace(name + " " + restriction)
		pattern := `(?m)^ {0,4}([├└]─ )?(\S+::)?` + regexp.QuoteMeta(name) + ` .*does not exist`
		if all = append(all, subject); regexp.MustCompile(pattern).MatchString(u.text) {
			absent = append(absent, subject)
		}
	}
	if len(absent) == 0 {
		return fail(environment.Conflict, u.text, all...)
	}
	for _, c := range b.conda.channels {
		b.indexOf(ctx, c)
	}
	return b.missing(u.text, absent...)
}
