//go:build lint

package main

import (
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

const (
	badStyle = "export const style: any = 1;\n"
	badType  = "export const count: number = 'one';\n"
	badShell = "ls $1\n"
	src      = frontendDir + "/src/"
)

func write(t *testing.T, files map[string]string) {
	t.Helper()
	for name, content := range files {
		require.NoError(t, os.MkdirAll(filepath.Dir(name), 0o755))
		require.NoError(t, os.WriteFile(name, []byte(content), 0o644))
	}
}

// enterRepository changes to a new repository with Kiosc's tools and configuration, and two faulty exempt files.
func enterRepository(t *testing.T) {
	root, err := filepath.Abs("../..")
	require.NoError(t, err)
	t.Chdir(t.TempDir())
	require.NoError(t, exec.Command("git", "init").Run())
	write(t, map[string]string{
		configDir + "/exempt.txt": "# comment\nold\n" + src + "old.ts\n",
		"old":                     "#!/bin/sh\n" + badShell,
		src + "old.ts":            badStyle + badType,
	})
	for _, name := range []string{configDir + "/node_modules", configDir + "/eslint.config.mjs",
		frontendDir + "/node_modules", frontendDir + "/tsconfig.json"} {
		require.NoError(t, os.Symlink(filepath.Join(root, name), name))
	}
}

func TestScripts_GoodAndExemptFilesPass(t *testing.T) {
	enterRepository(t)
	write(t, map[string]string{
		src + "new.ts":      "import { count } from './old';\ndocument.title = count.toFixed();\n",
		src + "new.test.ts": badType,
		"new":               "#!/bin/sh\nls \"$1\"\n",
		"other":             "#!/usr/bin/env python3\n" + badShell,
	})
	require.NoError(t, run([]string{"scripts"}, io.Discard))

	require.NoError(t, os.Remove("old"))
	require.ErrorContains(t, run([]string{"scripts"}, io.Discard), "correct or remove the line")
}

func TestScripts_BadNewFilesFail(t *testing.T) {
	enterRepository(t)
	write(t, map[string]string{
		src + "style.ts":      badStyle,
		src + "style.test.ts": badStyle,
		src + "strict.ts":     "export const title: string = null;\n",
		"tools/elsewhere.mts": badStyle + badType,
		"no extension":        "#!/usr/bin/env bash\n" + badShell,
		"tests/library.bash":  badShell,
	})
	require.NoError(t, exec.Command("git", "add", "tools", "tests").Run())
	err := run([]string{"scripts"}, io.Discard)
	require.Error(t, err)
	for _, want := range []string{
		`style\.ts\n.*no-explicit-any`, `style\.test\.ts\n.*no-explicit-any`, `elsewhere\.mts\n.*no-explicit-any`,
		`strict\.ts.*TS2322`, `elsewhere\.mts.*TS2322`,
		`no extension line 2:\n.*\n.*SC2086`, `library\.bash line 1:\n.*\n.*SC2086`,
	} {
		require.Regexp(t, want, err.Error())
	}
}

// A "resolved" URL would tie everybody to the registry mirror of whoever last changed the file.
func TestLockFiles_NameNoRegistry(t *testing.T) {
	for _, dir := range []string{configDir, frontendDir} {
		lock, err := os.ReadFile(filepath.Join("../..", dir, "package-lock.json"))
		require.NoError(t, err)
		require.NotContains(t, string(lock), `"resolved"`, dir)
	}
}
