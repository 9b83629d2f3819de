package otlpintake_test

import (
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/history/historytest"
	"github.com/sluice-relay/sluice/internal/aep/otlpintake"
	"github.com/sluice-relay/sluice/internal/aep/summary"
	"github.com/sluice-relay/sluice/internal/testrig/aeptest"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// The spans of one trace, in which only the agent names the conversation. Its total is
// that of the whole conversation.
var (
	traceName   = strings.Repeat("0", 31) + "1"
	namingAgent = strings.NewReplacer(`"chat"`, `"invoke_agent"`, `"intValue":"1"`, `"intValue":"5"`).Replace(relaytest.ChatSpan("talk", 1))
)

// Covers R2330, R2332, R2333.
func TestAFleetRemembersItsTraces(t *testing.T) {
	aeptest.WithEitherStore(t, func(t *testing.T, r *aeptest.Rig) {
		for range 2 {
			r.Export("blue", aeptest.UnnamedChild)
			r.Export("blue", namingAgent)
		}
		wantTokens(r, "blue", traceName, 1)
		wantTokens(r, "blue", "talk", 0)
		row := r.RowText(r.Hub.Find("blue"), traceName+aep.ReportedSuffix, aep.NoCeiling)
		aeptest.WantInOrder(t, row, `"state":"ended"`)
		if c := r.Surface.Counters().Exported; c != (otlpintake.Counts{Mapped: 2, Duplicate: 2}) {
			t.Errorf("counters: %+v", c)
		}
		r.Export("red", namingAgent)
		wantTokens(r, "red", "talk", 5)
	})
}

// Covers R2332.
func TestADeletedSessionOfATraceGetsNoEnd(t *testing.T) {
	aeptest.WithEitherStore(t, func(t *testing.T, r *aeptest.Rig) {
		r.Export("blue", aeptest.UnnamedChild)
		f, name := r.Hub.Find("blue"), traceName+aep.ReportedSuffix
		r.Hub.DropSession(f, name, summary.Place{})
		r.Export("blue", namingAgent)
		if seq := f.HighestSeq(name); seq != 0 {
			t.Errorf("the session is back, at seq %d", seq)
		}
	})
}

// Covers R2333.
func TestAnExportThatIsNotStoredIsNotRemembered(t *testing.T) {
	aeptest.WithHistory(t, func(t *testing.T, r *aeptest.Rig, log *historytest.Memory) {
		log.Fail(history.ErrRejected, false)
		r.StartExport("blue", aeptest.UnnamedChild).WantSoon(" 503 ")
		r.Export("blue", namingAgent)
		wantTokens(r, "blue", "talk", 5)
		r.Export("blue", aeptest.UnnamedChild) // late, and within the agent's total
		wantTokens(r, "blue", "talk", 5)
		wantTokens(r, "blue", traceName, 0)

		r.Export("red", aeptest.UnnamedChild)
		log.Fail(history.ErrRejected, false)
		r.StartExport("red", namingAgent).WantSoon(" 503 ")
		r.Export("red", namingAgent)
		wantTokens(r, "red", "talk", 0)
		aeptest.WantInOrder(t, r.RowText(r.Hub.Find("red"), traceName+aep.ReportedSuffix, aep.NoCeiling), `"state":"ended"`)
	})
}

// Covers R2333.
func TestExportsOfATraceTakeTurns(t *testing.T) {
	aeptest.WithHistory(t, func(t *testing.T, r *aeptest.Rig, log *historytest.Memory) {
		release := log.Hold()
		child, agent := r.StartExport("blue", aeptest.UnnamedChild), r.StartExport("blue", namingAgent)
		release()
		child.WantSoon("HTTP/1.1 200")
		agent.WantSoon("HTTP/1.1 200")
		wantTokens(r, "blue", traceName, 1)
		wantTokens(r, "blue", "talk", 0)
	})
}
