package checks_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"kiosc/docs"
	"kiosc/manager/service/checks"
)

// pinned is what monitoring systems and accepted risks depend on. Add lines, but never rename or remove a code.
const pinned = `
leader health critical
node-down health critical
docker-hosts health critical
node-health health warning
node-setup health warning acceptable
disk-space health warning
settings-differ health warning
single-manager health warning acceptable
tasks health warning
directory-accounts health warning
pushed-images health warning
failed-apps health info
backup-schedule recoverability warning acceptable
backup-age recoverability critical acceptable
backup-result recoverability critical
backup-clients recoverability warning acceptable
backups-local recoverability warning acceptable
store-health recoverability critical
store-local recoverability warning acceptable
snapshots-off recoverability warning acceptable
image-archive-off recoverability warning acceptable
snapshot-problems recoverability warning
image-damage recoverability warning
lost-volumes recoverability warning
recovery recoverability warning acceptable
app-origin hardening warning acceptable
app-subdomains hardening info acceptable
image-allow-list hardening warning acceptable
resource-limits hardening warning acceptable
disk-limits hardening warning acceptable
egress-default hardening warning acceptable
host-protection hardening warning acceptable
mail-server mail warning acceptable
mail-delivery mail warning
tls certificates critical acceptable
tls-self-signed certificates warning acceptable
web-certificate certificates critical
cluster-certificates certificates warning
clock clocks warning
host-firewall firewall warning acceptable`

func TestCatalog_CodesAreStable(t *testing.T) {
	var got strings.Builder
	for _, d := range checks.Catalog() {
		fmt.Fprintf(&got, "\n%s %s %s", d.Code, d.Category, d.Severity)
		if d.Acceptable {
			got.WriteString(" acceptable")
		}
	}
	assert.Equal(t, pinned, got.String())
}

func TestCatalog_IsInTheManual(t *testing.T) {
	page, err := docs.Pages.ReadFile("monitoring.md")
	require.NoError(t, err)
	faults, risks := make(map[string][]string), make(map[string][]string)
	for _, d := range checks.Catalog() {
		column := faults
		if d.Acceptable {
			column = risks
		}
		column[d.Category] = append(column[d.Category], "`"+d.Code+"`")
	}
	cell := func(codes []string) string {
		if codes == nil {
			return "None"
		}
		return strings.Join(codes, ", ")
	}
	for _, d := range checks.Catalog() {
		row := fmt.Sprintf("| %s | %s | %s |", d.Category, cell(faults[d.Category]), cell(risks[d.Category]))
		require.True(t, strings.Contains(string(page), row), "monitoring.md lacks the row %s", row)
	}
}
