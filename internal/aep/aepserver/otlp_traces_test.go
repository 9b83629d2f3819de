package aepserver

import (
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/history/historytest"
	"github.com/sluice-relay/sluice/internal/aep/otlpintake"
	"github.com/sluice-relay/sluice/internal/aep/summary"
	"github.com/sluice-relay/sluice/internal/test/relaytest"
)

// The spans of one trace, in which only the agent names the conversation. Its total is
// that of the whole conversation.
var (
	traceName    = strings.Repeat("0", 31) + "1"
	unnamedChild = strings.Replace(relaytest.ChatSpan("", 2), `"name"`, `"parentSpanId":"0000000000000001","name"`, 1)
	namingAgent  = strings.NewReplacer(`"chat"`, `"invoke_agent"`, `"intValue":"1"`, `"intValue":"5"`).Replace(relaytest.ChatSpan("talk", 1))
)

// Covers R2330, R2332, R2333.
func TestAFleetRemembersItsTraces(t *testing.T) {
	withEitherStore(t, func(t *testing.T, r *rig) {
		for range 2 {
			r.export("blue", unnamedChild)
			r.export("blue", namingAgent)
		}
		r.wantTokens("blue", traceName, 1)
		r.wantTokens("blue", "talk", 0)
		row := r.frameOf(r.Hub.Find("blue"), traceName+aep.ReportedSuffix, aep.NoCeiling)
		wantInOrder(t, row, `"state":"ended"`)
		if c := r.surface.Counters().Exported; c != (otlpintake.Counts{Mapped: 2, Duplicate: 2}) {
			t.Errorf("counters: %+v", c)
		}
		r.export("red", namingAgent)
		r.wantTokens("red", "talk", 5)
	})
}

// Covers R2332.
func TestADeletedSessionOfATraceGetsNoEnd(t *testing.T) {
	withEitherStore(t, func(t *testing.T, r *rig) {
		r.export("blue", unnamedChild)
		f, name := r.Hub.Find("blue"), traceName+aep.ReportedSuffix
		r.Hub.DropSession(f, name, summary.Place{})
		r.export("blue", namingAgent)
		if seq := f.HighestSeq(name); seq != 0 {
			t.Errorf("the session is back, at seq %d", seq)
		}
	})
}

// Covers R2333.
func TestAnExportThatIsNotStoredIsNotRemembered(t *testing.T) {
	withHistory(t, func(t *testing.T, r *rig, log *historytest.Memory) {
		log.Fail(history.ErrRejected, false)
		r.startExport("blue", unnamedChild).wantSoon(" 503 ")
		r.export("blue", namingAgent)
		r.wantTokens("blue", "talk", 5)
		r.export("blue", unnamedChild) // late, and within the agent's total
		r.wantTokens("blue", "talk", 5)
		r.wantTokens("blue", traceName, 0)

		r.export("red", unnamedChild)
		log.Fail(history.ErrRejected, false)
		r.startExport("red", namingAgent).wantSoon(" 503 ")
		r.export("red", namingAgent)
		r.wantTokens("red", "talk", 0)
		wantInOrder(t, r.frameOf(r.Hub.Find("red"), traceName+aep.ReportedSuffix, aep.NoCeiling), `"state":"ended"`)
	})
}

// Covers R2333.
func TestExportsOfATraceTakeTurns(t *testing.T) {
	withHistory(t, func(t *testing.T, r *rig, log *historytest.Memory) {
		release := log.Hold()
		child, agent := r.startExport("blue", unnamedChild), r.startExport("blue", namingAgent)
		release()
		child.wantSoon("HTTP/1.1 200")
		agent.wantSoon("HTTP/1.1 200")
		r.wantTokens("blue", traceName, 1)
		r.wantTokens("blue", "talk", 0)
	})
}
