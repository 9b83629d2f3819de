package main

import (
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"

	"github.com/urfave/cli/v3"

	"github.com/sluice-relay/sluice/internal/test/relaytest"
)

func TestSessionsAreListedAndOffered(t *testing.T) {
	p := startProcess(t, "", "AEP_TOKEN="+secret)
	env := []string{"SLUICE_URL=http://" + p.addr, "AEP_TOKEN=" + secret}
	commands := map[string]func(*app) *cli.Command{
		"sessions": (*app).sessionsCommand, "timeline": (*app).timelineCommand,
		"control": (*app).controlCommand, "emit": (*app).emitCommand,
	}
	events := relaytest.NDJSON(exampleEvent, relaytest.Event{Type: "attention.requested", Session: "asks"}.JSON())
	f := func(line string, code int, stdout, stderr string) {
		t.Helper()
		args := strings.Fields(line)
		o := runClient(t, strings.NewReader(events), env, commands[args[0]], args...)
		if o.code != code || !regexp.MustCompile(stdout).MatchString(o.stdout) || !regexp.MustCompile(stderr).MatchString(o.stderr) {
			t.Errorf("%s: exit %d, stdout %q, stderr %q", line, o.code, o.stdout, o.stderr)
		}
	}
	f("sessions", exitOK, "^$", "holds no sessions")
	f("timeline", exitUsage, "^$", "holds no sessions")
	f("emit", exitOK, "", "")
	const table = `(?s)^SESSION +AGENT.*\nasks .* waiting +1 .*attention.requested.*\ndemo +demo +active +0 `
	f("sessions", exitOK, table, "^$")
	f("sessions --json --limit 1", exitOK, `^\{"session":"asks",.*"open_questions":1,.*\}\n$`, "more sessions than the 1 shown")
	f("timeline", exitUsage, "^$", table+".*which session")
	f("timeline --file -", exitUsage, "^$", "which session.*asks, demo")
	f("control pause", exitUsage, "^$", table+".*--session is missing")
	f("control respond --session asks", exitUsage, "^$", `^SESSION.*\nasks .*\n  \? .*\n    id=.*\n\n.*--attention is missing`)
	f("control respond --session demo", exitUsage, "^$", `session "demo" has no open questions\n.*--attention is missing`)
	f("control respond --session typo", exitUsage, "^$", `no session "typo": see sluice sessions`)
	f("timeline --session demo", exitOK, "^session demo", "^$")
	f("timeline --session demo asks", exitUsage, "^$", "takes one session")
	f("sessions --limit 0", exitUsage, "^$", "from 1 to 10000")
	f("sessions --token-file "+tokenFile(t, "wrong"), exitFailed, "^$", "401")

	f("sessions delte demo", exitUsage, "^$", `did you mean "delete"`)
	f("sessions delete", exitUsage, "^$", table+".*which session")
	f("sessions delete demo asks", exitUsage, "^$", "takes one session")
	f("sessions delete demo --fleet typo", exitFailed, "^$", `no events of fleet "typo"`)
	f("sessions delete demo", exitOK, `^Deleted session "demo" of fleet default.\n.*no history`, "^$")
	f("sessions delete --session demo", exitFailed, "^$", `no session "demo" in fleet default`)
	f("sessions --json", exitOK, `^\{"session":"asks",.*\n$`, "^$")

	mux := http.NewServeMux()
	mux.HandleFunc("/site/", func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write([]byte("{}")) })
	other := httptest.NewServer(mux)
	defer other.Close()
	f("sessions --url "+other.URL, exitFailed, "^$", "has no session list.*older Sluice")
	f("sessions delete a --url "+other.URL, exitFailed, "^$", "cannot delete sessions.*older Sluice")
	f("sessions --url "+other.URL+"/site delete a", exitFailed, "^$", "did not confirm the deletion")
	f("timeline --url "+other.URL, exitUsage, "^$", "(?s)has no session list.*which session")
	f("sessions --url "+other.URL+"/site", exitFailed, "^$", "did not answer with a session list")
}
