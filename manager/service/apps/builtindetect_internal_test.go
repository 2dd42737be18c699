package apps

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"kiosc/cluster/bundle"
)

func TestDetectionRules_CanBeCopiedIntoATemplate(t *testing.T) {
	for name, lines := range detectionRules {
		rule := strings.Join(lines, "\n")
		entered, err := bundle.EnteredRule(rule)
		assert.NoError(t, err, name)
		assert.Equal(t, rule, entered, name)
	}
}
