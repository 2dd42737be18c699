//go:build e2e

package e2e_test

import (
	"fmt"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/deploy/testbed"
)

// TestMovingIn follows the commands of docs/upgrading.md, from the database of an original Kiosc to a cluster of three.
func TestMovingIn(t *testing.T) {
	t.Parallel()
	const image = "kiosc-test/bytes:moved"
	testbed.Image(t, image, "kiosc/deploy/testbed/apps/bytesapp")
	db := testbed.StartPostgres(t)
	db.Load("../../import/testdata/original.sql")
	c := testbed.StartCluster(t, testbed.Options{Managers: 3, Agents: 1, Shared: true})
	dir := chapterDir(t, c)
	shell := func(script string) string {
		t.Helper()
		cmd := exec.CommandContext(t.Context(), "bash", "-e", "-o", "pipefail", "-c", script)
		cmd.Dir = dir
		cmd.Env = append(os.Environ(), "PATH="+dir+":"+os.Getenv("PATH"), "DATABASE_URL="+db.URL)
		out, err := cmd.CombinedOutput()
		require.NoError(t, err, "%s\n%s", script, out)
		return string(out)
	}
	page, err := os.ReadFile("../../../docs/upgrading.md")
	require.NoError(t, err)
	_, section, _ := strings.Cut(string(page), "\n## Migrate from Kiosc 0.5\n")
	blocks := regexp.MustCompile("(?s)```sh\n(.*?)```").FindAllStringSubmatch(section, -1)
	require.Len(t, blocks, 4)
	var said []string
	const skipsRecords = " && exit 1 || test $? = 4" // the sample has records that cannot be imported
	blocks[2][1] = strings.TrimSpace(blocks[2][1]) + skipsRecords
	for _, block := range blocks {
		said = append(said, shell(block[1]))
	}
	require.Contains(t, said[1], "nothing was changed")
	require.Contains(t, said[2], "docker rm -f 4f1d6cf9f1f1")
	require.Contains(t, said[2], "Category / Mice / App is running.")
	require.Contains(t, said[2], "and 3 files (")

	t.Log("the tests of the reader have what the script exports")
	shell(`psql -qAtX -v piece=100 -f export.sql "$DATABASE_URL" >sample.jsonl`)
	exported := regexp.MustCompile(`"exported": "[^"]*"`)
	got, err := os.ReadFile(filepath.Join(dir, "sample.jsonl"))
	require.NoError(t, err)
	want, err := os.ReadFile("../../../manager/service/importer/dump/testdata/export.json")
	require.NoError(t, err)
	require.Equal(t, exported.ReplaceAllString(string(want), ""), exported.ReplaceAllString(string(got), ""))

	const app = "00000000-0000-4000-8000-000000000501"
	usesWhatMovedIn(t, c, app)
	t.Log("again: nothing is doubled")
	require.Regexp(t, `(?m)^container +0 +11 +1$`, shell("kiosc import kiosc.jsonl"+skipsRecords))
	require.Equal(t, 1, strings.Count(strings.Join(c.Log(app), "\n"), "listening at 8080"))
}

// usesWhatMovedIn does at each manager what people and programs did at the original.
func usesWhatMovedIn(t *testing.T, c *testbed.Cluster, app string) {
	t.Helper()
	const link = "http://kiosc-web:8080/containers/file/serve/00000000-0000-4000-8000-000000000601/genes.csv"
	c.Wait(moment, "the command has fetched its small file by the old link", func() bool {
		return c.LogHas(app, link+": 200 gene,count")
	})
	for _, m := range c.Managers() {
		t.Log(m.Name)
		token := testbed.Client{TB: t, Addr: m.Addr, Token: strings.Repeat("0123456789abcdef", 4)}
		var self struct{ Username string }
		token.Get("/project/api/users/current", &self)
		require.Equal(t, "mona", self.Username, "by an old API token")

		jar, err := cookiejar.New(nil)
		require.NoError(t, err)
		browser := &http.Client{Jar: jar}
		answer, err := browser.PostForm("http://"+m.Addr+"/login/",
			url.Values{"username": {"mona"}, "password": {"correct horse"}})
		require.NoError(t, err)
		answer.Body.Close()
		require.Equal(t, "/", answer.Request.URL.Path, "by the old password")
		answer, err = browser.Get("http://" + m.Addr + "/containers/proxy/" + app + "/fetch?url=" +
			url.QueryEscape(link))
		require.NoError(t, err)
		answer.Body.Close()
		require.Equal(t, http.StatusOK, answer.StatusCode, "the app is at its old address")
	}
}

// chapterDir is a directory with what the chapter's commands need: a kiosc that talks to a manager which doesn't lead.
func chapterDir(t *testing.T, c *testbed.Cluster) string {
	t.Helper()
	dir := t.TempDir()
	program, err := filepath.Abs("../../../bin/kiosc")
	require.NoError(t, err)
	at := c.Others(c.Leader())[0].Dir
	wrapper := fmt.Sprintf("#!/bin/sh\nKIOSC_DATA_DIR=%s exec %s \"$@\"\n", at, program)
	require.NoError(t, os.WriteFile(filepath.Join(dir, "kiosc"), []byte(wrapper), 0o755))
	return dir
}
