package versionarchive_test

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/environment"
	"kiosc/cluster/spec"
	"kiosc/cluster/versionarchive"
	"kiosc/cluster/versionarchive/archivetest"
)

func TestWrite_ListsThePackages(t *testing.T) {
	files := func(list *environment.Frozen) map[string]string {
		archive := archivetest.Archive(t, func(c *versionarchive.Content, _ *spec.Spec) { c.Packages = list })
		byName := make(map[string]string)
		for _, e := range archivetest.Entries(t, bytes.NewReader(archive)) {
			byName[e.Name] = e.Content
		}
		return byName
	}
	require.NotContains(t, files(nil), "packages.tsv")
	require.NotContains(t, files(nil)["README.md"], "packages.tsv")

	with := files(&environment.Frozen{Language: environment.R, Version: "4.4.1", Packages: []environment.Package{
		{Ecosystem: environment.Conda, Name: "r-shiny", Version: "1.9", Build: "r44_0", Source: "forge", SHA256: "ab"},
		{Ecosystem: environment.R, Name: "=SUM(A1)", Version: "1\t2\n\x1b3"},
	}})
	require.Equal(t, "name\tversion\tecosystem\tsource\tbuild\tsha256\nr-shiny\t1.9\tconda\tforge\tr44_0\tab\n"+
		"SUM(A1)\t1 2  3\tr\t\t\t\n", with["packages.tsv"])
	require.Contains(t, with["README.md"], "- Package list: `packages.tsv`, for R 4.4.1\n")
}
