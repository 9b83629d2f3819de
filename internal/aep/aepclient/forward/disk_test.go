package forward

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/client"
	"github.com/sluice-relay/sluice/internal/testrig/thinvolume"
)

// Covers R3004.
func TestFilesSurviveAFailedWriteAndAPowerCut(t *testing.T) {
	text := []byte(`"` + strings.Repeat("x", 10000) + "\"\n")
	for name, write := range map[string]func(string, []byte) error{"state": client.WriteFile, "undelivered": appendUndelivered} {
		t.Run(name, func(t *testing.T) {
			thinvolume.Run(t, func(v *thinvolume.Volume) {
				path := filepath.Join(v.Dir, name)
				v.Failing(func() {
					if write(path, text) == nil {
						t.Fatal("a write succeeded on a failing disk")
					}
				})
				if err := write(path, text); err != nil {
					t.Fatal(err)
				}
				if got, err := os.ReadFile(filepath.Join(v.AfterPowerCut(), name)); string(got) != string(text) {
					t.Errorf("the file has %d bytes (%v): %.20q", len(got), err, got)
				}
			})
		})
	}
}
