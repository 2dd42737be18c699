package main

import (
	"os"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"
)

var repository = os.DirFS("../../..")

func TestRetryList_NamesTestsByFile(t *testing.T) {
	files := fstest.MapFS{
		"agent/docker_test.go": {Data: []byte("func TestPull(t *testing.T) {}\nfunc FuzzName(f *testing.F) {}\n")},
		"agent/parser_test.go": {Data: []byte("func TestParse(t *testing.T) {}\n")},
	}
	tests, err := listedTests(files, "# Docker\n\nagent/d*_test.go\n")
	require.NoError(t, err)
	require.Equal(t, map[test]bool{{"kiosc/agent", "TestPull"}: true}, tests)

	_, err = listedTests(files, "agent/renamed_test.go")
	require.ErrorContains(t, err, "matches no file")
}

func TestRetryList_RejectsPureLogic(t *testing.T) {
	for _, dir := range []string{"cluster/state", "cluster/store", "cluster/consensus", "cluster/wire", "cluster/mux",
		"manager/control/schedule", "manager/control/dispatch", "manager/service/importer/dump", "*/*"} {
		_, err := listedTests(repository, dir+"/*_test.go")
		require.ErrorContains(t, err, "never retried", dir)
	}
}

func TestRetryList_IsValid(t *testing.T) {
	tests, err := listedTests(repository, retryList)
	require.NoError(t, err)
	require.NotEmpty(t, tests)
}
