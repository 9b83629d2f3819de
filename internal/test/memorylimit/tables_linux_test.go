package memorylimit

import (
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/testrig/fixture"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
	"github.com/sluice-relay/sluice/internal/testrig/slow"
)

func tokenOfFleet(n int) string { return fmt.Sprint(token, n) }

func startWithFleets(t *testing.T, fleets int, env ...string) *relay {
	return start(t, append(env, accessOfFleets(t, fleets))...)
}

// accessOfFleets returns the setting for an access file with the fleets f0 and so on.
func accessOfFleets(t *testing.T, fleets int) string {
	text := fmt.Appendf(nil, "max_fleets = %d\n", fleets+1)
	for n := range fleets {
		text = fmt.Appendf(text, "[[grant]]\nname = \"g%d\"\nfleet = \"f%[1]d\"\nmay = [\"publish\", \"observe\"]\ntoken_sha256 = \"%x\"\n",
			n, sha256.Sum256([]byte(tokenOfFleet(n))))
	}
	path := filepath.Join(t.TempDir(), "access.toml")
	fixture.NoError(t, os.WriteFile(path, text, 0o600))
	return "SLUICE_ACCESS=" + path
}

// R2799, R3020, R3021, R3022
func TestAThousandFleetsFillTheirTables(t *testing.T) {
	slow.Only(t)
	const fleets = 1000
	// A load is one fleet's requests in one round. It returns the status of the last.
	type load func(r *relay, token string, round int) int
	traces := func(r *relay, token string, round int) int {
		return r.send("/v1/traces", "application/json", token, toolSpans(round, 64))
	}
	sessions := func(r *relay, token string, round int) int {
		if status := r.post(token, newSessions(round, 50, "session.started", `{}`)); status != 202 {
			return status
		}
		return r.get("/sessions?limit=500", token)
	}
	totals := func(r *relay, token string, round int) int {
		return r.post(token, newSessions(round, 40, "x.sluice.usage.reported", `{"gen_ai.usage.input_tokens":1}`))
	}
	questions := func(r *relay, token string, round int) int {
		return r.post(token, newSessions(round, 2, "attention.requested", `{"kind":"input","prompt":"`+strings.Repeat("x", 12<<10)+`"}`))
	}

	f := func(name, history, heldFor string, rounds int, loads ...load) {
		t.Run(name, func(t *testing.T) {
			r := startWithFleets(t, fleets, "SLUICE_HISTORY="+history)
			// Several clients at once share the history's commits.
			var begun, served atomic.Int64
			var turns [8]int // each client's, from 1; 0 when it needs a new one
			stop := r.repeat(len(turns), func(client int) {
				if turns[client] == 0 {
					turns[client] = int(begun.Add(1))
				}
				round, n := (turns[client]-1)/fleets, turns[client]%fleets
				status := 0
				if round < rounds {
					status = loads[round%len(loads)](r, tokenOfFleet(n), round)
				}
				if status == 0 || status >= 500 {
					time.Sleep(50 * time.Millisecond)
					return
				}
				if status/100 != 2 && (status != 429 || heldFor != "state") {
					t.Errorf("fleet %d got %d", n, status)
				}
				turns[client] = 0
				served.Add(1)
			})
			for round := 1; round <= rounds; round++ {
				for count := served.Load(); int(count) < round*fleets; count = served.Load() {
					r.await("a fleet is served", func() bool { return served.Load() > count })
				}
				t.Logf("needs %.0f MiB after round %d", r.metric("sluice_memory_needed_bytes")/(1<<20), round)
			}
			stop()
			fixture.NoError(t, r.Collect())
			r.await("memory is not short", func() bool { return r.metric("sluice_memory_short") == 0 })
			t.Logf("needs %.0f MiB when idle", r.metric("sluice_memory_needed_bytes")/(1<<20))
			page, err := r.Page("/metrics")
			fixture.NoError(t, err)
			if !strings.Contains(string(page), `for="`+heldFor+`"`) {
				t.Errorf("no fleet was held for %s", heldFor)
			}
		})
	}
	f("traces", "0", "tables", 8, traces)
	f("sessions", "0", "tables", 3, sessions)
	f("totals", "0", "state", 8, totals)
	f("questions", "0", "state", 8, questions)
	f("all with a history", "1GiB", "state", 6, traces, sessions, totals, questions, questions, questions)
}

// get returns the status of the answer, or 0 without one.
func (r *relay) get(target, token string) int {
	c, err := relaytest.Dial(r.Addr)
	if err != nil {
		return 0
	}
	defer c.Close()
	_ = c.SendString("GET " + target + " HTTP/1.1\r\nHost: relay\r\nAuthorization: Bearer " + token + "\r\n\r\n") // the read fails too
	res, err := c.ReadResponse("GET", patience)
	if err != nil {
		return 0
	}
	return res.Status
}

// newSessions returns one event each of sessions that differ in their agents too.
func newSessions(round, count int, typ, data string) string {
	now := time.Now().UTC().Format(time.RFC3339)
	events := make([]string, count)
	for i := range events {
		events[i] = fmt.Sprintf(`{"aep":"0.1","id":"%[1]s","session":"%[1]s","agent":"%[1]s","seq":0,"source":"aep://test","type":%q,"time":%q,"data":%s}`,
			fmt.Sprint("s", round, "-", i), typ, now, data)
	}
	return relaytest.NDJSON(events...)
}

// toolSpans returns an export with a trace for each span.
func toolSpans(round, count int) string {
	spans := make([]string, count)
	for i := range spans {
		spans[i] = fmt.Sprintf(`{"traceId":"%032x","spanId":"%016[1]x","name":"execute_tool","startTimeUnixNano":"%d","endTimeUnixNano":"%[2]d","attributes":[`+
			`{"key":"gen_ai.operation.name","value":{"stringValue":"execute_tool"}},{"key":"gen_ai.conversation.id","value":{"stringValue":"c"}}]}`,
			round*count+i+1, time.Now().UnixNano())
	}
	return `{"resourceSpans":[{"scopeSpans":[{"spans":[` + strings.Join(spans, ",") + `]}]}]}`
}
