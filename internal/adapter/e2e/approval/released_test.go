//go:build linux

package approval

import (
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/released"
)

// R2592
func TestReleasedPartsStillWork(t *testing.T) {
	older := released.Program(t, released.V110)
	for name, s := range map[string]setup{
		"askers":            {owners: true, askers: older},
		"relay and control": {owners: true, relay: older, control: older},
		"relay":             {relay: older},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			eachReader(t, quickSeed, s, (*world).playUndisturbed)
		})
	}
}
