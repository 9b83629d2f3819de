package relay_test

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/admin"
	"github.com/sluice-relay/sluice/internal/admin/adminapi"
	"github.com/sluice-relay/sluice/internal/test/relaytest"
)

// tableLines returns a line for each row: "table key column=value ...".
func (f *fixture) tableLines(t *testing.T, fleet string) string {
	t.Helper()
	all, err := f.relay.Tables(t.Context(), fleet)
	if err != nil {
		t.Fatal(err)
	}
	var b strings.Builder
	for _, table := range all.Tables {
		for _, row := range table.Rows {
			fmt.Fprintf(&b, "%s %s ", table.ID, row.Key)
			for i, c := range table.Columns {
				fmt.Fprintf(&b, "%s=%v ", c.ID, row.Cells[i])
			}
			b.WriteByte('\n')
		}
	}
	return b.String()
}

// awaitTableRow waits for a row that matches pattern, and returns its key.
func (f *fixture) awaitTableRow(t *testing.T, table, pattern string) string {
	t.Helper()
	re := regexp.MustCompile(`(?m)^` + table + ` (\S+) .*` + pattern)
	for end := time.Now().Add(patience); ; time.Sleep(5 * time.Millisecond) {
		lines := f.tableLines(t, "")
		if m := re.FindStringSubmatch(lines); m != nil {
			return m[1]
		}
		if time.Now().After(end) {
			t.Fatalf("no row matches %s in:\n%s", re, lines)
		}
	}
}

// Covers R685.
func TestOperatorEndsConsumersOfEverySurface(t *testing.T) {
	t.Parallel()
	f := startRelay(t, map[string]string{"SLUICE_SURFACES": "aep,aepws,firehose", "SLUICE_LOOPS": "2"})
	end := func(pattern string) {
		t.Helper()
		id := f.awaitTableRow(t, "consumers", pattern)
		for i, fleet := range []string{"other", "", ""} {
			if _, err := f.relay.Act(t.Context(), admin.Operator{Fleet: fleet}, adminapi.Disconnect, id); (err == nil) != (i == 1) {
				t.Fatalf("%s, attempt %d: %v", pattern, i, err)
			}
		}
	}
	sse := f.stream(t, "", relaytest.StreamOptions{})
	ws := f.socket(t, `{"type":"hello","versions":["0.1"],"role":"both","identity":{"agent":"a\nb"}}`)
	ws.subscribe(`{"type":"subscribe","id":"q","filter":{"type":"tool.*"}}`)
	other := f.aepwsSocket(t, "worker")
	other.say(`{"type":"subscription.requested","id":"r","payload":{"types":"task.*"}}`)
	other.want("subscription.created")
	hose := f.follow(t, "?exclude=identity", relaytest.WSOptions{})
	if lines := f.tableLines(t, "other"); lines != "" {
		t.Errorf("another fleet sees:\n%s", lines)
	}

	end("kind=sse .*filter=all ")
	sse.until(": disconnected-by-operator")
	sse.ended()
	end("name=a\uFFFDb .*kind=websocket .*tool")
	ws.frame("closing")
	ws.closes(1013)
	end("name=worker .*kind=aepws .*task")
	other.wantClose(1001)
	end("kind=firehose .*exclude=identity")
	if m, err := hose.Next(patience); err != nil || m.Code != 1001 {
		t.Errorf("the firehose sent %+v, %v", m, err)
	}
	f.awaitTableRow(t, "disconnects", "reason=disconnected-by-operator count=4 ")
	_ = f.stream(t, "", relaytest.StreamOptions{}).Close()
	f.awaitTableRow(t, "disconnects", "reason=closed-by-client count=1 ")
}

func TestTablesHoldNoSecrets(t *testing.T) {
	t.Parallel()
	f := startTokenRelay(t, nil)
	f.do(t, "GET", f.request("GET", "/stream?token=SECRET", "Authorization: Bearer SECRET"))
	f.get(t, "/SECRET")
	f.postBody(t, "application/json", `{"agent":"careless","data":"SECRET"}`)
	f.postBody(t, "application/json", `{"source":"https://u:SECRET@ci.example/job?key=SECRET"}`)
	f.postBody(t, "application/json", `{"source":"https://`+strings.Repeat("SECRET", 50)+`@ci.example/"}`)
	f.awaitTableRow(t, "refusals", "reason=401 /stream count=1 .*127.0.0.1")
	f.awaitTableRow(t, "refusals", "(?s)reason=aep events over http .*ci.example/job.*careless")
	if lines := f.tableLines(t, ""); strings.Contains(lines, "SECRET") || strings.Contains(lines, testToken) {
		t.Errorf("a secret is in:\n%s", lines)
	}
}

func TestTablesShowStoresWithoutCreatingThem(t *testing.T) {
	t.Parallel()
	data := t.TempDir()
	f := startRelay(t, map[string]string{"SLUICE_SURFACES": "aep,aepws,sync", "SLUICE_DATA": data})
	f.tableLines(t, "")
	if files, err := os.ReadDir(data); err != nil || len(files) > 0 {
		t.Errorf("looking created %v, %v", files, err)
	}
	f.push(t, "/v1/events")
	f.fill(t, "busy", 3, 500)
	f.awaitTableRow(t, "owners", "owner=o bytes=[1-9].* events=1 ")
	f.awaitTableRow(t, "sessions", "session=busy .*events=3 bytes=[1-9].* last=[1-9]")
	if lines := f.tableLines(t, "other"); lines != "" {
		t.Errorf("another fleet sees:\n%s", lines)
	}
}

func TestTablesShowTheLagOfStalledFeeds(t *testing.T) {
	t.Parallel()
	f := startRelay(t, map[string]string{
		"SLUICE_SURFACES": "aepws,firehose", "FIREHOSE_PUBLISH_TOKEN": testToken, "SLUICE_SEND_BUFFER": "16384",
	})
	fill := func(kind string, publish func(n int64)) {
		t.Helper()
		behind := regexp.MustCompile("lag=[1-9].*kind=" + kind)
		for n, end := int64(1), time.Now().Add(patience); !behind.MatchString(f.tableLines(t, "")); n++ {
			if time.Now().After(end) {
				t.Fatalf("%s has no lag after %d events", kind, n)
			}
			publish(n)
		}
	}
	reader, writer := f.aepwsSocket(t, "reader"), f.aepwsSocket(t, "writer")
	reader.say(`{"type":"subscription.requested","id":"r","payload":{"types":"task.*"}}`)
	reader.want("subscription.created")
	fill("aepws", func(n int64) {
		writer.say(fmt.Sprintf(`{"aep_version":"0.1","id":"e%d","type":"task.progress","source":"agent:a",`+
			`"created_at":"2026-01-01T00:00:00Z","payload":{"text":%q}}`, n, strings.Repeat("x", 60000)))
		writer.want("event.acknowledged")
	})
	f.postTo(t, "/firehose/synced", "", publishAuth)
	f.follow(t, "", relaytest.WSOptions{RecvBytes: 4096})
	fill("firehose", func(int64) { f.postTo(t, "/firehose/publish", identityFrame(t, 1), publishAuth) })
}
