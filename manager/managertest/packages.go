package managertest

import (
	"bytes"
	"encoding/json"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/environment"
	"kiosc/cluster/state"
)

// FinishWithPackages is FinishActions for a start that has installed packages. It stands in for the installer, and
// stores only the list.
func (s *Site) FinishWithPackages(list environment.Frozen) {
	s.T.Helper()
	in := s.PendingInstances()[0]
	encoded, err := json.Marshal(list)
	require.NoError(s.T, err)
	b, err := s.Bundles.PutStream(s.T.Context(), state.Bundle{Project: in.Project, Kind: state.DependenciesBundle},
		bytes.NewReader(encoded), int64(len(encoded)))
	require.NoError(s.T, err)
	b.Environment.Packages, b.Parts = b.Parts[0], nil
	s.Do(&state.BundleStored{Bundle: b})
	const image = "sha256:1234"
	s.Do(&state.DependenciesChosen{Instance: in.ID, Dependencies: state.StartDependencies{
		Generation: in.Status.Generation,
		Image:      state.UsedImage{Name: in.Spec.Image(), ID: image},
		Bundle:     b.ID,
	}})
	s.reportRunning(in.ID, &state.ContainerReported{ImageID: image, Began: reported})
	s.FinishActions()
}

// PackageList returns a list with one package and a warning.
func PackageList(name, version string) environment.Frozen {
	return environment.Frozen{
		Language:     environment.Python,
		Version:      "3.12.8",
		Architecture: "amd64",
		Packages:     []environment.Package{{Ecosystem: environment.Conda, Name: name, Version: version, Source: "forge"}},
		Notes:        []environment.Note{{Kind: environment.SkippedPackage, Subjects: []string{"absent"}}},
	}
}
