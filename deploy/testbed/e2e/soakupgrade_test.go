//go:build e2e && soak

package e2e_test

import (
	"testing"

	"kiosc/deploy/testbed"
)

// withoutLevels is the last commit whose managers know nothing of feature levels.
const withoutLevels = "5321871"

func TestSoakUpgrade_FromBeforeFeatureLevels(t *testing.T) {
	upgradeUnderLoad(t, testbed.Earlier(t, withoutLevels), 0)
}

// TestSoakUpgrade_MigratesInstancesOfAllModes starts with containers of feature level 4.
func TestSoakUpgrade_MigratesInstancesOfAllModes(t *testing.T) {
	upgradeAllModes(t, testbed.ReleaseLevel4)
}
