package historytest

import (
	"testing"

	"github.com/sluice-relay/sluice/internal/aep/history"
)

// Covers R801, R804, R808.
func TestMemory(t *testing.T) {
	for name, carries := range map[string]bool{"local": false, "cluster": true} {
		t.Run(name, func(t *testing.T) {
			Run(t, func(*testing.T) func() history.Log {
				m := NewMemory()
				m.CarriesTransient = carries
				return func() history.Log { return m }
			})
		})
	}
}
