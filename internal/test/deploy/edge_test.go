package deploy

import (
	"context"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
	"github.com/sluice-relay/sluice/internal/testrig/testcert"
)

// edge is a relay that terminates TLS itself, at front.
type edge struct {
	*deployment
	caFile string
}

func startEdge(t *testing.T, settings ...string) *edge {
	t.Helper()
	ca, dir := testcert.NewCA(), t.TempDir()
	cert, key := ca.Issue(time.Now().AddDate(0, 3, 0), serverName, "127.0.0.1").Write(dir)
	e := &edge{caFile: filepath.Join(dir, "ca.pem")}
	if err := os.WriteFile(e.caFile, ca.PEM, 0o600); err != nil {
		t.Fatal(err)
	}
	e.deployment = startRelay(t, append(settings, "SLUICE_TLS_CERT="+cert, "SLUICE_TLS_KEY="+key, "SLUICE_TLS_PORT=0")...)
	e.front = e.relay.TLSAddr()
	return e
}

// program prepares an installed program, or skips the test.
func program(t *testing.T, name string, args ...string) *exec.Cmd {
	t.Helper()
	if _, err := exec.LookPath(name); err != nil {
		t.Skipf("%s is not installed", name)
	}
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	t.Cleanup(cancel)
	return exec.CommandContext(ctx, name, args...)
}

// output runs a program, which must succeed.
func output(t *testing.T, cmd *exec.Cmd) string {
	t.Helper()
	var stderr strings.Builder
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s: %v\n%.2000s", cmd, err, stderr.String())
	}
	return string(out)
}

// R940, R941
func TestEdgeCurl(t *testing.T) {
	t.Parallel()
	body := tenMegabytes()
	curl := func(t *testing.T, e *edge, args ...string) *exec.Cmd {
		return program(t, "curl", append([]string{"-q", "-sS", "--noproxy", "*", "--cacert", e.caFile, "-H", tokenHeader}, args...)...)
	}
	for _, version := range []string{"1.2", "1.3"} {
		t.Run("TLS "+version, func(t *testing.T) {
			e, only := startEdge(t), []string{"--fail", "--tlsv" + version, "--tls-max", version}
			post := curl(t, e, append(only, "-H", "AEP-Version: 0.1", "-H", "Content-Type: application/x-ndjson",
				"--data-binary", "@-", "https://"+e.front+"/events")...)
			post.Stdin = strings.NewReader(body)
			output(t, post)
			var got strings.Builder
			for line := range strings.Lines(output(t, curl(t, e, append(only, "https://"+e.front+"/stream?from=all&live=0")...))) {
				if event, ok := strings.CutPrefix(line, "data: "); ok {
					got.WriteString(event)
				}
			}
			if strings.TrimSpace(got.String()) != strings.TrimSpace(body) {
				t.Errorf("the replay has %d bytes of events, and differs from the %d posted", got.Len(), len(body))
			}
		})
	}
	t.Run("plain HTTP", func(t *testing.T) {
		e := startEdge(t)
		if got := output(t, curl(t, e, "-i", "http://"+e.front+"/healthz")); !strings.HasPrefix(got, "HTTP/1.1 400") || !strings.Contains(got, "TLS") {
			t.Errorf("got %q", got)
		}
	})
}

// sClient runs openssl s_client and returns all that it prints. Each step is the
// command K or k, which updates the key with or without asking the relay to do so
// too, or GET, which makes a request.
func (e *edge) sClient(t *testing.T, steps string, args ...string) string {
	t.Helper()
	cmd := program(t, "openssl", append([]string{"s_client", "-connect", e.front, "-CAfile", e.caFile, "-verify_return_error"}, args...)...)
	var out relaytest.LogBuffer
	cmd.Stdout, cmd.Stderr = &out, &out
	in, err := cmd.StdinPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	for step := range strings.FieldsSeq(steps) {
		// The program takes a command only at the start of a read, so each step waits.
		text, sign := step+"\n", "KEYUPDATE"
		if step == "GET" {
			text, sign = "GET /readyz HTTP/1.1\r\nHost: "+serverName+"\r\n\r\n", "HTTP/1.1 200 OK"
		}
		before := strings.Count(out.String(), sign)
		_, _ = io.WriteString(in, text) // a failure shows as a missing sign
		if !poll.Within(patience, func() bool { return strings.Count(out.String(), sign) > before }) {
			t.Errorf("%q: no %s after %s", args, sign, step)
			break
		}
	}
	_ = in.Close()
	if err := cmd.Wait(); err != nil || t.Failed() {
		t.Fatalf("%q: %v\n%.8000s", args, err, out.String())
	}
	return out.String()
}

// R940
func TestEdgeOpenSSL(t *testing.T) {
	t.Parallel()
	e := startEdge(t)
	// f wants a number of lines that match a pattern.
	f := func(name, steps, args, pattern string, lines int) {
		t.Run(name, func(t *testing.T) {
			out := e.sClient(t, steps, strings.Fields(args)...)
			if got := regexp.MustCompile("(?m)"+pattern).FindAllString(out, -1); len(got) != lines {
				t.Errorf("%d lines match %s, want %d:\n%.8000s", len(got), pattern, lines, out)
			}
		})
	}
	for _, suite := range []string{"TLS_AES_128_GCM_SHA256", "TLS_AES_256_GCM_SHA384", "TLS_CHACHA20_POLY1305_SHA256"} {
		f(suite, "GET K GET", "-ciphersuites "+suite, "^New, TLSv1.3, Cipher is "+suite, 1)
	}
	for _, suite := range []string{"ECDHE-ECDSA-AES128-GCM-SHA256", "ECDHE-ECDSA-AES256-GCM-SHA384", "ECDHE-ECDSA-CHACHA20-POLY1305"} {
		f(suite, "GET GET", "-tls1_2 -cipher "+suite, "^New, TLSv1.2, Cipher is "+suite, 1)
	}
	f("KeyUpdate", "GET k GET K GET", "-msg", "^<<< .*KeyUpdate", 1)
	f("HelloRetryRequest", "GET", "-msg -groups X448:P-256", "^>>> .*ClientHello", 2)
	f("padding", "GET GET", "-msg -record_padding 4096", `17 03 03 10 10$`, 4) // Finished, two requests, close_notify
	f("ALPN", "GET", "-alpn h2,http/1.1", "^ALPN protocol: http/1.1", 1)
	for _, version := range []string{"-tls1_2", "-tls1_3"} {
		session := filepath.Join(t.TempDir(), "session.pem")
		f("ticket"+version, "GET", version+" -sess_out "+session, "^New, TLS", 1)
		f("resumption"+version, "GET", version+" -sess_in "+session, "^Reused, TLS", 1)
	}
}

// R944, R945
func TestEdgePython(t *testing.T) {
	t.Parallel()
	e := startEdge(t)
	for seq := range uint64(30) {
		e.post(relaytest.Padded("s", seq, "", 100_000).JSON())
	}
	for _, check := range []string{"urllib", "small_window", "half_close"} {
		t.Run(check, func(t *testing.T) {
			got := output(t, program(t, "python3", "testdata/edge.py", check, e.front, e.caFile, testToken))
			if n := strings.Count(got, "\ndata: "); n != 30 || !strings.Contains(got, ": replay-complete") {
				t.Errorf("%d events, and the end %q", n, got[max(0, len(got)-200):])
			}
		})
	}
}

func TestEdgeNode(t *testing.T) {
	t.Parallel()
	e := startEdge(t)
	event := relaytest.Padded("s", 0, "", 300_000).JSON()
	cmd := program(t, "node", "testdata/edge.mjs", e.front, testToken)
	cmd.Env, cmd.Stdin = append(os.Environ(), "NODE_EXTRA_CA_CERTS="+e.caFile), strings.NewReader(event)
	if got := output(t, cmd); got != "socket "+event+"\nclosed true\nstream "+event+"\n" {
		t.Errorf("got %d bytes: %.200s", len(got), got)
	}
}

// Chromium's fetch, EventSource and WebSocket, with compression and without.
func TestBrowserAtTheEdge(t *testing.T) {
	p := openPage(t)
	for _, compress := range []string{"on", "auto"} {
		t.Run("compression "+compress, func(t *testing.T) {
			e := startEdge(t, "SLUICE_COMPRESS="+compress)
			p.wantFetch(t, "https://"+e.front+"/.well-known/aep?access_token="+testToken, nil, 200, `"0.1"`)
			inflateAll(t, e.deployment, []inflater{p.inflater("listen", "https://%s"+gzipTarget), p.inflater("follow", "wss://%s"+socketTarget)})
		})
	}
}
