//go:build e2e && soak

package e2e_test

import "testing"

func TestSoak_LargeBodiesThroughTheTunnel(t *testing.T) {
	passLargeBodies(t, counted, throughTheTunnel...)
}
