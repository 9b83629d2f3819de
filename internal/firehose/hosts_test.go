package firehose

import (
	"slices"
	"testing"

	"github.com/sluice-relay/sluice/internal/firehose/state"
	"github.com/sluice-relay/sluice/internal/firehose/upstream"
)

func TestHostRowOffersWhatApplies(t *testing.T) {
	f := func(status string, connected bool, want ...string) {
		t.Helper()
		row := hostRow(&upstream.HostStats{Hostname: "h", Status: status, Connected: connected})
		var got []string
		for _, a := range row.Actions {
			got = append(got, a.Name+" "+a.Target)
		}
		if !slices.Equal(got, want) || len(row.Cells) != len(hostTable.Columns) {
			t.Errorf("row is %+v, want the actions %q", row, want)
		}
	}
	f(state.Active, true, "ban-host h")
	f(state.Idle, false, "connect-host h", "ban-host h")
	f(state.Banned, false, "unban-host h")
}
