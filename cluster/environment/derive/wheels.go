package derive

import (
	"regexp"
	"slices"
	"strings"

	"kiosc/cluster/environment"
)

// binaries has the Python versions for which a requirement needs no compiler.
type binaries struct {
	name    string
	pythons []string
}

var wheelPythons = [...]string{"3.7", "3.8", "3.9", "3.10", "3.11", "3.12", "3.13", "3.14"}

// wheels has the versions of well-known packages that have Linux wheels for each of wheelPythons, as "first:dropped".
// Both ends are optional, and "-" is none. The table only makes the first choice, which the builder can revise.
var wheels = map[string][len(wheelPythons)]string{
	"numpy":        {":1.22", "1.17.3:1.25", "1.19.3:2.1", "1.21.2:2.3", "1.23.2:", "1.26:", "2.1:", "2.3.2:"},
	"pandas":       {":1.4", "0.25.2:2.1", "1.1.3:3", "1.3.3:3", "1.5:", "2.1.1:", "2.2.3:", "2.3.3:"},
	"scipy":        {":1.8", "1.3.2:1.11", "1.5.4:1.14", "1.7.2:1.16", "1.9.2:", "1.11.2:", "1.14.1:", "1.16.1:"},
	"scikit-learn": {":1.1", "0.22:1.4", "0.24:1.7", "1.0.1:1.8", "1.1.3:", "1.3.1:", "1.5.2:", "1.7.2:"},
	"scikit-image": {":0.20", "0.16.2:0.22", "0.18:0.25", "0.19:0.26", "0.20:", "0.22:", "0.25:", "0.26:"},
	"matplotlib":   {":3.6", "3.1.2:3.8", "3.3.3:3.10", "3.5:", "3.6:", "3.7.3:", "3.9.2:", "3.10.5:"},
	"statsmodels":  {":0.14", "0.10.2:0.14.2", "0.12.1:", "0.13.1:", "0.13.3:", "0.14:", "0.14.3:", "0.14.5:"},
	"pillow":       {":10", "6.2.1:11", "8:12", "8.3.2:", "9.2:", "10:", "10.4:", "11.3:"},
	"pyarrow":      {":13", "0.15.1:18", "3:22", "6:", "10.0.1:", "14:", "18:", "22:"},
	"torch":        {":2", "1.4:2.5", "1.7.1:2.9", "1.11:", "1.13:", "2.2:", "2.5:", "2.9:"},
	"tensorflow":   {":2.12", "2.2:2.14", "2.5:2.21", "2.8:", "2.12:", "2.16:", "2.20:", "-"},
	"numba":        {":0.57", "0.47:0.59", "0.53:0.61", "0.55:", "0.57:", "0.59:", "0.61:", "0.63:"},
	"h5py":         {":3.9", "2.10:3.12", "3.1:3.15", "3.6:", "3.8:", "3.10:", "3.12:", "3.15:"},
	"lxml":         {":", "4.4.1:", "4.6:", "4.6.3:", "4.9.1:", "4.9.3:", "5.3:", "6.0.1:"},
	"pyyaml":       {":6.0.2", ":", ":", "6:", "6:", "6.0.1:", "6.0.2:", "6.0.3:"},
	"grpcio":       {":1.63", "1.24.3:1.71", "1.33.2:", "1.41:", "1.49.1:", "1.59:", "1.66.2:", "1.75.1:"},
	"aiohttp":      {":3.9", "3.6.2:3.11", "3.7:", "3.8:", "3.8.2:", "3.9:", "3.10.2:", "3.13:"},
	"pyzmq":        {":27", "18.1:", "20:", "22.2:", "23.2.1:", "25.1.1:", "26.1:", "27:"},
	"biopython":    {":1.82", "1.75:1.84", "1.78:1.86", "1.79:", "1.80:", "1.82:", "1.85:", "1.86:"},
	"pysam":        {":0.23", "0.16:", "0.17:", "0.18:", "0.20:", "0.22:", "0.22.1:", "-"},

	"pydantic-core":      {":2.15", ":2.28", ":", ":", ":", "2.1:", "2.20:", "2.35:"},
	"psycopg2-binary":    {":2.9.10", "2.8.4:2.9.11", "2.8.6:", "2.9.1:", "2.9.5:", "2.9.9:", "2.9.10:", "2.9.11:"},
	"backports-zoneinfo": {":", ":", "-", "-", "-", "-", "-", "-"},
	"audioop-lts":        {"-", "-", "-", "-", "-", "-", ":", ":"},
}

// compiledPackages returns the requirements that have binaries only for some versions of the interpreter.
func (p *planner) compiledPackages() (packages []binaries) {
	if p.plan.Language != environment.Python {
		return nil
	}
	if len(p.interpreter.wheels) > 0 {
		return p.interpreter.wheels // a lock file knows better than the table
	}
	for _, r := range p.plan.Requirements {
		row, known := wheels[r.Name]
		if !known || r.Ecosystem == environment.R || r.URL != "" || strings.Contains(r.Marker, "python") {
			continue
		}
		versions := r.Range
		if r.Version != "" {
			versions = "==" + leadingNumbers.FindString(r.Version)
		}
		b := binaries{name: r.Name}
		for i, cell := range row {
			if first, dropped, ok := strings.Cut(cell, ":"); ok &&
				everything.narrow(">="+first).narrow("<"+dropped).meets(versions) {
				b.pythons = append(b.pythons, wheelPythons[i])
			}
		}
		packages = append(packages, b)
	}
	return packages
}

var linuxWheel = regexp.MustCompile(`-cp3(\d+)-cp3\d+m?-[^-]*linux[^-]*\.whl$`)

// noteWheels records the Python versions that the files of a locked package support.
func (p *planner) noteWheels(name string, files []string) {
	b := binaries{name: name}
	for _, file := range files {
		if match := linuxWheel.FindStringSubmatch(file); match != nil {
			b.pythons = append(b.pythons, "3."+match[1])
		} else if strings.Contains(file, "-none-") || strings.Contains(file, "-abi3-") {
			return
		}
	}
	if len(b.pythons) > 0 {
		p.interpreter.wheels = append(p.interpreter.wheels, b)
	}
}

func withoutBinaries(packages []binaries, python string) (missing []string) {
	for _, b := range packages {
		if slices.Contains(wheelPythons[:], python) && !slices.Contains(b.pythons, python) {
			missing = append(missing, b.name)
		}
	}
	return sortedSet(missing)
}
