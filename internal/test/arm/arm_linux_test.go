package arm

import (
	"debug/elf"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/testrig/manual"
	"github.com/sluice-relay/sluice/internal/testrig/testcert"
	"github.com/sluice-relay/sluice/internal/testrig/testrelay"
)

// The runner replaces these ports with free ones.
const (
	plainURL = "http://127.0.0.1:8790"
	tlsPort  = "8789"
	tlsURL   = "https://127.0.0.1:" + tlsPort
)

// newRunner returns a runner in which sluice is the emulated program. Its relay has a
// history and TLS, and its commands and curl trust the certificate.
func newRunner(t *testing.T) *manual.Runner {
	program := os.Getenv("SLUICE_ARM")
	if program == "" {
		t.Skip("run make test-arm")
	}
	file, err := elf.Open(program)
	must(t, err)
	defer file.Close()
	if file.Machine != elf.EM_AARCH64 {
		t.Fatalf("%s is built for %v", program, file.Machine)
	}

	authority := testcert.NewCA()
	cert, key := authority.Issue(time.Now().AddDate(0, 0, 90), "127.0.0.1").Write(t.TempDir())
	r := manual.NewRunner(t,
		"SLUICE_SURFACES=aep", "SLUICE_HISTORY=64MiB",
		"SLUICE_TLS_PORT="+tlsPort, "SLUICE_URL="+tlsURL,
		"SLUICE_CA_FILE=ca.pem", "CURL_CA_BUNDLE=ca.pem")
	r.Env = append(r.Env, "SLUICE_TLS_CERT="+cert, "SLUICE_TLS_KEY="+key,
		"EMULATOR="+os.Getenv("SLUICE_EMULATOR"), "PROGRAM="+program)
	r.Save("ca.pem", string(authority.PEM))
	r.Save("bin/sluice", "#!/bin/sh\nexec $EMULATOR \"$PROGRAM\" \"$@\"\n")
	return r
}

func TestThePlatformsExampleOverTLS(t *testing.T) {
	t.Parallel()
	r := newRunner(t)
	for _, example := range manual.Examples(manual.Page(t, "platform.md")) {
		example.Text = strings.ReplaceAll(example.Text, plainURL, tlsURL)
		if strings.Contains(example.Text, "http://") {
			t.Fatalf("the example does not use %s", plainURL)
		}
		r.RunAll([]manual.Example{example})
	}
	r.Await(`data: {"aep":"0.1","id":"demo-0",...}`, r.Last)
}

func TestSubscribersGetEveryEventAcrossAKill(t *testing.T) {
	t.Parallel()
	r := newRunner(t)
	r.Serve("sluice serve")
	overSSE := r.StartScript("sluice tail --since all --json >sse.ndjson", "")
	overSocket := r.StartScript("sluice tail --since all --json --ws >ws.ndjson", "")

	r.Save("before", events(0, 1000))
	r.Save("after", events(1000, 2000))
	r.RunScript("sluice emit before")
	r.Serve("sluice serve") // kills the first
	r.RunScript("sluice emit --ws after")

	for file, log := range map[string]string{"sse.ndjson": overSSE, "ws.ndjson": overSocket} {
		file = filepath.Join(r.Dir, file)
		r.Await(`"seq":1999,`, file, log)
		expectEvents(t, file, r.Read(file), 2000)
	}
	expectEvents(t, "the history", r.RunScript("sluice tail --no-follow --json 2>/dev/null"), 2000)
}

func TestAQuestionIsAnswered(t *testing.T) {
	t.Parallel()
	r := newRunner(t)
	r.Env = append(r.Env, "AEP_TOKEN=secret")
	r.Serve("sluice serve")
	asker := r.StartScript("sluice ask 'Deploy?'", "")
	row := r.RunScript("until sluice sessions --state waiting --json 2>/dev/null | grep Deploy; do sleep 0.1; done")
	var waiting struct{ Session string }
	must(t, json.Unmarshal([]byte(row), &waiting))
	r.RunScript("sluice control respond --option allow --yes --session " + waiting.Session)
	r.Await("Allowed by", asker)
}

// A team may move its relay to Arm, and back.
func TestAHistoryMovesBetweenArchitectures(t *testing.T) {
	t.Parallel()
	r := newRunner(t)
	must(t, testrelay.Build(filepath.Join(r.Dir, "bin/native")))
	for i, program := range []string{"native", "sluice", "native"} {
		r.Serve(program + " serve")
		r.Save("events", events(i*100, i*100+100))
		r.RunScript("sluice emit events")
		expectEvents(t, program, r.RunScript("sluice tail --no-follow --json 2>/dev/null"), i*100+100)
	}
}

// events returns the events of one session from one seq up to another, as NDJSON.
func events(from, to int) string {
	var all strings.Builder
	for seq := from; seq < to; seq++ {
		fmt.Fprintf(&all, `{"aep":"0.1","id":"e%d","type":"run.started","time":"2026-01-01T00:00:00Z",`+
			`"source":"urn:test","agent":"größe","session":"s","seq":%[1]d,"run":"r%[1]d"}`+"\n", seq)
	}
	return all.String()
}

// expectEvents checks that got has exactly the first count events.
func expectEvents(t *testing.T, name, got string, count int) {
	t.Helper()
	if strings.TrimSpace(got) != strings.TrimSpace(events(0, count)) {
		t.Errorf("%s has %d events, which are not the %d published:\n%.1000s", name, strings.Count(got, `"aep"`), count, got)
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
