//go:build linux

package adapter

import (
	"bytes"
	"compress/gzip"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/codec/otlp"
	"github.com/sluice-relay/sluice/internal/client"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
	"github.com/sluice-relay/sluice/internal/testrig/slow"
)

const planted = "planted@example.com"

// claudeExport returns a prompt and the nth request of a session, with 100 input tokens.
func claudeExport(session string, n int) string {
	record := func(name, more string) string {
		return fmt.Sprintf(`{"timeUnixNano":"179822365%d000000000","body":{"stringValue":"claude_code.%s"},"attributes":[
			{"key":"event.name","value":{"stringValue":%[2]q}},{"key":"session.id","value":{"stringValue":%q}},
			{"key":"user.email","value":{"stringValue":%q}},%s]}`, n, name, session, planted, more)
	}
	return `{"resourceLogs":[{"resource":{"attributes":[{"key":"service.name","value":{"stringValue":"claude-code"}}]},"scopeLogs":[{"logRecords":[` +
		record("user_prompt", `{"key":"prompt","value":{"stringValue":"`+planted+`"}}`) + "," +
		record("api_request", `{"key":"input_tokens","value":{"intValue":100}},{"key":"cost_usd","value":{"doubleValue":0.25}}`) + `]}]}]}`
}

func gzipped(tb testing.TB, text string) string {
	var b bytes.Buffer
	w := gzip.NewWriter(&b)
	_, err := io.WriteString(w, text)
	must(tb, err)
	must(tb, w.Close())
	return b.String()
}

// export posts JSON with the telemetry key, unless pairs of headers say otherwise.
func (r *rig) export(path, body string, want int, headers ...string) {
	r.Helper()
	req, err := http.NewRequestWithContext(r.Context(), http.MethodPost, "http://"+r.Address+path, strings.NewReader(body))
	must(r, err)
	req.Close = true
	headers = append([]string{"Authorization", "Bearer " + r.cfg.TelemetryKey(), "Content-Type", "application/json"}, headers...)
	for i := 0; i < len(headers); i += 2 {
		req.Header.Set(headers[i], headers[i+1])
	}
	resp, err := new(http.Transport).RoundTrip(req)
	must(r, err)
	must(r, resp.Body.Close())
	if resp.StatusCode != want {
		r.Errorf("%s with %q: status %d, want %d", path, headers[4:], resp.StatusCode, want)
	}
}

func TestExportsAreGuardedAndBounded(t *testing.T) {
	r := newRig(t).start()
	body := claudeExport("s1", 1)
	r.export("/v1/logs", body, 401, "Authorization", "")
	r.export("/hooks/"+testTool, "{}", 401)
	r.export("/v1/logs", body, 403, "Origin", "https://site.example")
	r.export("/v1/profiles", body, 404)
	r.export("/v1/logs", body, 415, "Content-Type", "text/plain")
	r.export("/v1/logs", body, 415, "Content-Encoding", "br")
	r.export("/v1/logs", body, 400, "Content-Encoding", "gzip")
	r.export("/v1/logs", body[:len(body)-9], 400)
	if !slow.Race { // with the detector, inflating can take longer than readTimeout
		r.export("/v1/logs", gzipped(t, strings.Repeat(" ", maxExportBytes+1)), 413, "Content-Encoding", "gzip")
	}
	r.export("/v1/metrics", body, 200)
	r.export("/v1/traces", body, 200)
	status := r.status()
	if first := status.Refused[0]; first.Tool != RefusedExports || first.Status != 401 || status.Tools[0].Usage.Added != 0 {
		t.Errorf("%+v", status)
	}
}

func TestUsageReachesTheRelayOnce(t *testing.T) {
	r := newRig(t).withRelay(testToken).start()
	await := func(parts ...string) {
		t.Helper()
		poll.Until(t, fmt.Sprint("one session with ", parts), func() bool {
			resp, err := relaytest.Do(r.cfg.URL, "GET", "GET "+relaytest.WithToken("/sessions", testToken)+" HTTP/1.1\r\nHost: localhost\r\n\r\n", replyTimeout)
			must(t, err)
			body := string(resp.Body)
			return strings.Count(body, `"state":`) == 1 && strings.Contains(body, parts[0]) && strings.Contains(body, parts[1])
		})
	}
	r.export("/v1/logs", claudeExport("without-hooks", 1), 200)
	r.export("/v1/logs", claudeExport("s1", 1), 200)
	r.export("/v1/logs", gzipped(t, claudeExport("s1", 1)), 200, "Content-Encoding", "gzip")
	await(`"input_tokens":100,"cost":0.25`, `"state":"active"`)
	r.hook("SessionEnd", "")
	await(`"input_tokens":100,`, `"state":"ended"`)
	if u := r.status().Tools[0].Usage; u.Added != 1 || u.Unmatched != 1 {
		t.Errorf("%+v", u)
	}

	r.stop()
	r.run()
	r.export("/v1/logs", claudeExport("s1", 1), 200)
	r.export("/v1/logs", claudeExport("s1", 2), 200)
	poll.Until(t, "the delivery", func() bool { return r.status().Tools[0].Pending == 0 })
	await(`"input_tokens":200,"cost":0.5`, `"state":"ended"`)
	if n := r.status().Tools[0].Sessions; n != 0 {
		t.Errorf("%d sessions are open", n)
	}
}

// R1417
func TestOnlyUsageOfAnExportIsKept(t *testing.T) {
	for level, want := range map[string]int{"none": 0, "full": 1} {
		r := newRig(t)
		r.cfg.Capture = level
		r.start().export("/v1/logs", claudeExport("s1", 1), 200)
		r.stop()
		var all string
		must(t, filepath.WalkDir(r.cfg.Dir, func(path string, _ fs.DirEntry, err error) error {
			text, _ := os.ReadFile(path) // a directory has none
			all += string(text)
			return err
		}))
		if strings.Contains(all, planted) || strings.Count(all, `"type":`) != 1+want || strings.Count(all, "input_tokens") != want {
			t.Errorf("at %s, the files hold %s", level, all)
		}
	}
}

// R2364
func TestUsageCountsOnceWhereverTheAdapterIsKilled(t *testing.T) {
	r := newRig(t)
	// restart leaves these files as they were before change, as a kill would.
	restart := func(change func(), names ...string) {
		t.Helper()
		before := map[string][]byte{}
		for _, name := range names {
			path := filepath.Join(r.cfg.Dir, name)
			before[path], _ = os.ReadFile(path) // nil if it is absent
		}
		change()
		r.stop()
		for path, text := range before {
			must(t, os.RemoveAll(path))
			if text != nil {
				must(t, os.WriteFile(path, text, 0o600))
			}
		}
		r.run()
	}
	want := func(n int) {
		t.Helper()
		segments, err := filepath.Glob(filepath.Join(r.cfg.Dir, "outbox", testTool, "*.ndjson"))
		must(t, err)
		got := 0
		for _, path := range segments {
			text, err := os.ReadFile(path)
			must(t, err)
			got += bytes.Count(text, []byte("usage.reported"))
		}
		if got != n {
			t.Errorf("the log has %d requests, want %d", got, n)
		}
	}
	state := filepath.Join("outbox", testTool, "state.json")
	first := func() { r.export("/v1/logs", claudeExport("s1", 1), 200) }
	second := func() { r.export("/v1/logs", claudeExport("s1", 2), 200) }
	r.run()
	restart(first) // before its session's first hook
	restart(func() { r.hook("SessionStart", "") }, state, testTool+".waiting-usage.json")
	want(1)
	first()
	want(1)

	restart(second, state, testTool+".usage.json")
	second()
	want(2)
}

// R2364
func TestUsageThatVersion10LoggedIsNotAddedAgain(t *testing.T) {
	r, body := newRig(t), claudeExport("s1", 1)
	result, err := otlp.Map(otlp.Logs, otlp.JSON, []byte(body))
	must(t, err)
	must(t, client.WritePrivateJSON(filepath.Join(r.cfg.Dir, testTool+".usage.json"), []string{result.Events[0].ID}))
	r.start().export("/v1/logs", body, 200)
	r.export("/v1/logs", claudeExport("s1", 2), 200)
	if u := r.status().Tools[0].Usage; u.Added != 1 {
		t.Errorf("%+v", u)
	}
}
