package monitor

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-relay/sluice/engine/serve"
	"github.com/sluice-relay/sluice/internal/surface"
	"github.com/sluice-relay/sluice/internal/surface/adminapi"
	"github.com/sluice-relay/sluice/internal/surface/report"
)

type listeningRelay struct{ Relay }

func (listeningRelay) Listening() bool { return true }

// Covers R3945.
func TestAnErasedFleetLeavesExamplesAndMoments(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var refusals serve.Tally
		m := New(Config{Host: &surface.Host{}, Relay: listeningRelay{}, Sources: []report.Source{{Refusals: &refusals}}})
		record := func(fleet, mark string) {
			who := serve.Identity{Name: mark, Fleet: fleet, Grant: mark}
			refusals.Add("invalid", serve.Example{At: time.Now(), Client: netip.IPv6Loopback(), Identity: who, Detail: mark})
			s := report.NewSampler(m.noteFleet)
			s.Begin(time.Now())
			s.NoteLag("aep", &report.Load{})
			s.NoteLag("aep", &report.Load{LagEvents: 1 << 20, Worst: report.SlowConsumer{Identity: who}})
		}
		want := func(count int64, marks ...string) {
			t.Helper()
			var table adminapi.Table
			_, refused := m.tallies()
			if err := m.reasonTable("", "", refused).Fill(t.Context(), &table, ""); err != nil {
				t.Fatal(err)
			}
			cells, moments := table.Rows[0].Cells, m.Hour(0).Moments
			examples := strings.Split(cells[3].(string), "\n")
			if cells[1] != count || len(examples) != len(marks) || len(moments) != len(marks) {
				t.Fatalf("the row is %q, and the moments are %v; want only %v", cells, moments, marks)
			}
			for _, mark := range marks {
				if !strings.Contains(fmt.Sprint(examples), mark) || !strings.Contains(fmt.Sprint(moments), mark) {
					t.Fatalf("%q or %v lacks %s", examples, moments, mark)
				}
			}
		}
		record("acme", "former")
		record("stays", "other")
		want(2, "former", "other")

		m.EraseFleet("acme")
		want(2, "other")
		time.Sleep(serve.CloseTimeout)
		record("acme", "closing")
		time.Sleep(erasureGrace)
		record("acme", "next")
		want(4, "other", "next")
		if len(m.erased.until) != 0 {
			t.Error("the monitor keeps the fleet's name")
		}
	})
}

// Covers R3946.
func TestTablesAreReadAgainAfterEachStepOfAnErasure(t *testing.T) {
	m := New(Config{Host: &surface.Host{}, Relay: listeningRelay{}})
	finish := m.EraseFleet("acme")
	begun := m.ErasureVersion()
	if err := finish(); err != nil || begun == 0 || m.ErasureVersion() <= begun {
		t.Errorf("the versions are %d and %d; error %v", begun, m.ErasureVersion(), err)
	}
}
