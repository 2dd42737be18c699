package envbuild

import (
	"cmp"
	"fmt"
	"iter"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"kiosc/cluster/environment"
)

const (
	cranName         = "CRAN"
	bioconductorName = "Bioconductor"

	publicCRAN         = "https://cloud.r-project.org"
	publicBioconductor = "https://bioconductor.org"
)

// rRepository has the layout of CRAN.
type rRepository struct {
	repository
	// name is the Source of its packages. path is that of a part of Bioconductor.
	name, path string
}

// rSites decides where a package's source is looked for.
type rSites struct {
	plan               *environment.Plan
	cran, bioconductor repository
	// releases returns the Bioconductor releases that fit the interpreter, best first.
	releases func() []string
}

func newRSites(plan *environment.Plan) *rSites {
	return &rSites{plan: plan, cran: mirrorOr(environment.CRANVariable, publicCRAN, environment.CRANSetting),
		bioconductor: mirrorOr(environment.BioconductorVariable, publicBioconductor, environment.BioconductorSetting)}
}

// lab returns the folder's repository that a requirement names.
func (s *rSites) lab(r *environment.Requirement) (rRepository, bool) {
	for _, lab := range s.labs() {
		if lab.name == withoutLogins(r.Repository) {
			return lab, true
		}
	}
	return rRepository{}, false
}

// public reports whether a package is that of CRAN or Bioconductor, so that Conda's binary is the same software.
func (s *rSites) public(r *environment.Requirement) bool {
	_, own := s.lab(r)
	return !own && rRemoteOf(r) == nil
}

// each yields the repositories for a requirement in order. A package of a lab's repository is never taken from a public
// one, where anyone could register its name. A site's mirror may serve it, though.
func (s *rSites) each(r *environment.Requirement) iter.Seq[rRepository] {
	groups := []func() []rRepository{s.labs, s.cranOrMirror, s.bioconductorParts}
	switch lab, own := s.lab(r); {
	case own:
		groups = []func() []rRepository{func() []rRepository { return []rRepository{lab} }, s.cranMirror}
	case r.Repository == cranName:
		groups = []func() []rRepository{s.cranOrMirror, s.labs, s.bioconductorParts}
	case r.Repository == bioconductorName:
		groups = []func() []rRepository{s.bioconductorParts, s.cranMirror}
	}
	return func(yield func(rRepository) bool) {
		for _, group := range groups {
			for _, next := range group() {
				if !yield(next) {
					return
				}
			}
		}
	}
}

func (s *rSites) labs() (list []rRepository) {
	for _, r := range s.plan.Repositories {
		if r.Ecosystem == environment.R {
			list = append(list, rRepository{repository: repository{url: strings.TrimRight(r.URL, "/")},
				name: withoutLogins(cmp.Or(r.Name, r.URL))})
		}
	}
	return list
}

func (s *rSites) cranOrMirror() []rRepository {
	return []rRepository{{repository: s.cran, name: cranName}}
}

func (s *rSites) cranMirror() []rRepository {
	if s.cran.url == publicCRAN {
		return nil
	}
	return s.cranOrMirror()
}

func (s *rSites) bioconductorParts() (list []rRepository) {
	for _, release := range s.releases() {
		for _, part := range []string{"bioc", "data/annotation", "data/experiment", "workflows"} {
			list = append(list, rRepository{s.bioconductor, bioconductorName, "/packages/" + release + "/" + part})
		}
	}
	return list
}

// bioconductorReleases returns the releases for a series of R, newest first. Each series has two, one in spring and one
// in autumn. config is Bioconductor's config.yaml, which a mirror can lack. It tells which of them is still unreleased.
func bioconductorReleases(series string, config []byte) (releases []string) {
	for _, pair := range regexp.MustCompile(`(?m)^\s+"?(\d+\.\d+)"?: *"?`+regexp.QuoteMeta(series)+`"?\s*$`).
		FindAllSubmatch(config, -1) {
		releases = append(releases, string(pair[1]))
	}
	if len(releases) == 0 {
		major, minor, _ := strings.Cut(series, ".")
		n, _ := strconv.Atoi(minor)
		if major == "3" {
			n -= 7 // 4.0 followed 3.6
		}
		releases = []string{fmt.Sprint("3.", 11+2*n), fmt.Sprint("3.", 12+2*n)}
	}
	slices.SortFunc(releases, func(a, b string) int { return compareRVersions(b, a) })
	releases = slices.Compact(releases)
	if devel := regexp.MustCompile(`(?m)^devel_version: *"?([\d.]+)`).FindSubmatch(config); devel != nil &&
		len(releases) > 1 && releases[0] == string(devel[1]) {
		return releases[1:]
	}
	return releases
}
