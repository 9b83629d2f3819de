package timeline

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/client"
)

func reported(seq int, typ string, second int, members string) string {
	return fmt.Sprintf(`{"id":"e%d","type":%q,"time":"2026-07-03T10:00:%02dZ","source":"s","agent":"a","session":"s.otel","seq":%[1]d000%[4]s}`,
		seq, typ, second, members)
}

// Covers R1241 and R1245.
func TestReportedSessionGoesByTime(t *testing.T) {
	const usage = `,"run":"r","data":{"gen_ai.request.model":"m","gen_ai.usage.input_tokens":100,"gen_ai.usage.output_tokens":7,"cost":{"total":0.1,"currency":"USD"}}`
	events := []string{
		reported(1, aep.TypeUsage, 1, usage),
		reported(2, "tool.requested", 3, `,"run":"r","data":{"tool":{"name":"Read","call_id":"c"}}`),
		reported(3, "tool.completed", 4, `,"run":"r","data":{"tool":{"name":"Read","call_id":"c"}}`),
		reported(4, "tool.completed", 6, `,"run":"r","data":{"tool":{"name":"Bash"},"duration_ms":4000}`),
		reported(5, aep.TypeUsage, 7, usage),
		reported(6, aep.TypeUsage, 8, usage),
		reported(7, "run.started", 0, `,"run":"r"`),
		reported(8, "run.finished", 8, `,"run":"r"`),
		reported(9, "session.started", 0, ""),
		reported(10, "tool.completed", 10, `,"run":"next","data":{"tool":{"name":"Grep"},"duration_ms":1000}`),
	}
	const want = `session s.otel of a
10 events, 2026-07-03 10:00:00.000 to 2026-07-03 10:00:10.000, 10s, still open
10:00:00.000 session.started
10:00:00.000 run r finished 8s
10:00:01.000   usage m tokens=100/7 cost=0.1USD
10:00:02.000   tool Bash finished 4s
10:00:03.000   tool Read finished 1s
10:00:07.000   usage m tokens=100/7 cost=0.1USD
10:00:08.000   usage m tokens=100/7 cost=0.1USD
10:00:09.000 tool Grep finished 1s
1 run (1 finished), 3 tool calls (3 finished), 3 model requests (tokens=300/21 cost=0.3USD)
`
	if got := timelineOf(t, []byte(strings.Join(events, "\n")), "s.otel").AppendText(nil, TextOptions{}); string(got) != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}

// Covers R1241.
func TestReportedSessionShowsTheLossThatTheRelayKnows(t *testing.T) {
	relay := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, `{"cursor":"c","incomplete":true,"events":[`+reported(5, "tool.completed", 1, "")+`]}`)
	}))
	defer relay.Close()
	r, err := client.New(relay.URL, "")
	if err != nil {
		t.Fatal(err)
	}
	defer r.HTTP.CloseIdleConnections()
	b := New("s.otel")
	if err := b.Fetch(t.Context(), r); err != nil {
		t.Fatal(err)
	}
	if text := string(b.Timeline().AppendText(nil, TextOptions{})); !strings.Contains(text, "gap: the relay has dropped events before this") {
		t.Error(text)
	}
}

// Covers R58.
func TestUsageAfterTheEndLeavesASessionEnded(t *testing.T) {
	if !timelineOf(t, []byte(event("session.ended", 0, 0, "")+"\n"+event(aep.TypeUsage, 0, 1, "")), "s").Ended {
		t.Error("the session is open")
	}
}
