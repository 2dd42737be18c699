package versionarchive

import (
	"strings"

	"kiosc/cluster/environment"
)

// packagesFile is for readers. An import ignores it, and finds the list among the dependencies.
const packagesFile = "packages.tsv"

func packageTable(list *environment.Frozen) []byte {
	var out strings.Builder
	out.WriteString("name\tversion\tecosystem\tsource\tbuild\tsha256\n")
	for _, p := range list.Packages {
		cells := []string{p.Name, p.Version, string(p.Ecosystem), p.Source, p.Build, p.SHA256}
		for i, cell := range cells {
			// Spreadsheets run cells that start with these characters as formulas.
			cells[i] = strings.TrimLeft(oneLine(cell), `=+-@" `)
		}
		out.WriteString(strings.Join(cells, "\t") + "\n")
	}
	return []byte(out.String())
}
