//go:build e2e

package e2e_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/deploy/testbed"
)

// TestOldRestic_ManagerAndAgentWarn uses a script in place of restic 0.12.
func TestOldRestic_ManagerAndAgentWarn(t *testing.T) {
	t.Parallel()
	const warning = "is version 0.12. Upgrade restic."
	dir := t.TempDir()
	script := filepath.Join(dir, "restic")
	require.NoError(t, os.WriteFile(script, []byte("#!/bin/sh\necho 'restic 0.12.1 compiled with go1.18.1'\n"), 0o700))
	k := testbed.Start(t, "PATH="+dir+":"+os.Getenv("PATH"))
	warnings := func() int { return strings.Count(k.CLI("node", "ls", "--json"), warning) }
	k.Wait(moment, "both nodes warn", func() bool { return warnings() == 2 })

	b := open(t, "http://"+k.Addr)
	logIn(b)
	b.visit("/kioscadmin/overview/nodes")
	b.until("the node list warns", `document.body.innerText.includes("`+warning+`")`)
	b.shot("old-restic")

	require.NoError(t, os.Remove(script))
	k.Wait(moment, "the installed restic ends the warnings", func() bool { return warnings() == 0 })
}
