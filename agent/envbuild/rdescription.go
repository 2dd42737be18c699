package envbuild

import (
	"cmp"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// rDescription is an R package's DESCRIPTION file, or its entry in a repository's PACKAGES file.
type rDescription map[string]string

var (
	rNamePattern    = regexp.MustCompile(`^[A-Za-z][A-Za-z0-9.]*$`)
	rVersionPattern = regexp.MustCompile(`^\d+([.-]\d+)*$`)

	// rBasePackages are part of the interpreter.
	rBasePackages = strings.Fields("base compiler datasets graphics grDevices grid methods parallel splines stats " +
		"stats4 tcltk tools translations utils")
	// rRecommended come with every usual installation of R, so that apps and packages use them without declaring them.
	rRecommended = strings.Fields("boot class cluster codetools foreign KernSmooth lattice MASS Matrix mgcv nlme " +
		"nnet rpart spatial survival")
)

// parseRDescriptions skips entries with an invalid name or version, because both become parts of paths.
func parseRDescriptions(text string) (list []rDescription) {
	entry, field := rDescription{}, ""
	for line := range strings.Lines(strings.TrimPrefix(text, "\uFEFF") + "\n\n") {
		trimmed := strings.TrimSpace(line)
		switch {
		case trimmed == "":
			if rNamePattern.MatchString(entry.name()) && rVersionPattern.MatchString(entry.version()) {
				list = append(list, entry)
			}
			entry = rDescription{}
		case line[0] == ' ' || line[0] == '\t':
			entry[field] = strings.TrimSpace(entry[field] + " " + trimmed)
		default:
			var value string
			field, value, _ = strings.Cut(trimmed, ":")
			entry[field] = strings.TrimSpace(value)
		}
	}
	return list
}

func (d rDescription) name() string    { return d["Package"] }
func (d rDescription) version() string { return d["Version"] }

// compiles is also true if that is unknown, as for a package from Git.
func (d rDescription) compiles() bool { return d["NeedsCompilation"] != "no" }

// needs returns the version range of each package that the installation needs. The interpreter's is under "R".
func (d rDescription) needs() map[string]string {
	ranges := make(map[string]string)
	for entry := range strings.SplitSeq(d["Depends"]+","+d["Imports"]+","+d["LinkingTo"], ",") {
		name, limit, _ := strings.Cut(strings.Join(strings.Fields(entry), ""), "(")
		if rNamePattern.MatchString(name) && !slices.Contains(rBasePackages, name) {
			ranges[name] = joinRRanges(ranges[name], strings.TrimSuffix(limit, ")"))
		}
	}
	return ranges
}

func joinRRanges(a, b string) string {
	if slices.Contains(strings.Split(a, ","), b) {
		return a
	}
	return strings.Trim(a+","+b, ",")
}

// compareRVersions also accepts Conda's notation, in which 1.2-3 is 1.2_3.
func compareRVersions(a, b string) int {
	numbers := func(version string) (list []int) {
		for _, part := range strings.FieldsFunc(version, func(r rune) bool { return strings.ContainsRune(".-_", r) }) {
			number, _ := strconv.Atoi(part)
			list = append(list, number)
		}
		for len(list) > 0 && list[len(list)-1] == 0 {
			list = list[:len(list)-1]
		}
		return list
	}
	return slices.Compare(numbers(a), numbers(b))
}

// rLimits splits a range such as ">=1.2,<2" into operators and versions. It skips limits on a Subversion revision.
func rLimits(limits string) (list [][2]string) {
	for limit := range strings.SplitSeq(strings.ReplaceAll(limits, " ", ""), ",") {
		version := strings.TrimLeft(limit, "<>=!")
		if rVersionPattern.MatchString(version) {
			list = append(list, [2]string{cmp.Or(strings.TrimSuffix(limit, version), "=="), version})
		}
	}
	return list
}

func inRRange(version, limits string) bool {
	for _, limit := range rLimits(limits) {
		order := string("<=>"[compareRVersions(version, limit[1])+1])
		if !strings.Contains(strings.Replace(limit[0], "!=", "<>", 1), order) {
			return false
		}
	}
	return true
}

// rSeries returns "4.4" for 4.4.1. Compiled packages work with every patch release of their series.
func rSeries(version string) string {
	parts := strings.Split(version, ".")
	return strings.Join(parts[:min(2, len(parts))], ".")
}
