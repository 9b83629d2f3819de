package aepcmd

import (
	"cmp"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"regexp"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/client/cmdline"
	"github.com/sluice-relay/sluice/internal/testrig/cmdtest"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// steering is a relay with three agents: ab1 and ab2 work in the project shop, and
// cd1 in blog. ab2 accepts only answers.
type steering struct {
	t       *testing.T
	addr    string
	env     []string
	stdin   io.Reader
	targets map[string]*relaytest.ControlTarget
	seq     int
}

func newSteering(t *testing.T, settings ...string) *steering {
	p := cmdtest.Serve(t, append(settings, "AEP_TOKEN="+cmdtest.Secret)...)
	s := &steering{t: t, addr: p.Addr, env: []string{"SLUICE_URL=http://" + p.Addr, "AEP_TOKEN=" + cmdtest.Secret}, seq: 1000}
	s.targets = map[string]*relaytest.ControlTarget{}
	for _, a := range [][2]string{{"ab1", "shop"}, {"ab2", "shop"}, {"cd1", "blog"}} {
		accepts := []string{"control.attention.respond", "control.cancel", "control.pause", aep.TypeInstruct}
		if a[0] == "ab2" {
			accepts = accepts[:1]
		}
		s.startAgent(a[0], a[1], accepts...)
	}
	return s
}

// startAgent connects an agent that has an open run.
func (s *steering) startAgent(session, project string, accepts ...string) {
	s.t.Helper()
	target, err := relaytest.StartControlTarget(relaytest.TargetConfig{Addr: s.addr, Token: cmdtest.Secret, Session: session, Accepts: accepts})
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(func() { _ = target.Close() })
	s.targets[session] = target
	s.emit(session, "run.started", `"run":"r-`+session+`","sluiceperson":"ann","sluiceproject":"`+project+`"`)
}

// emit publishes an event whose ID is e1001, e1002 and so on.
func (s *steering) emit(session, typ, members string) {
	s.t.Helper()
	s.seq++
	text := fmt.Sprintf(`{"aep":"0.1","id":"e%d","seq":%[1]d,"type":%q,"session":%q,"time":"2026-01-01T00:00:00Z",`+
		`"source":"aep://laptop/agent/a","agent":"a",%s}`, s.seq, typ, session, members)
	s.publish(text)
}

func (s *steering) run(line string, code int, stdout, stderr string) {
	s.t.Helper()
	o := sluice.Run(s.t, cmp.Or[io.Reader](s.stdin, strings.NewReader("y\n")), s.env, strings.Fields(line)...)
	if o.Code != code || !regexp.MustCompile(stdout).MatchString(o.Stdout) || !regexp.MustCompile(stderr).MatchString(o.Stderr) {
		s.t.Errorf("%s: exit %d, stdout %q, stderr %q", line, o.Code, o.Stdout, o.Stderr)
	}
}

// got checks how many commands an agent has received, and the last one.
func (s *steering) got(session string, count int, want string) {
	s.t.Helper()
	all := s.targets[session].Received()
	if s.targets[session].Executed() != count || count > 0 && !strings.Contains(all[len(all)-1], want) {
		s.t.Errorf("%s got %q, want %d commands and %s in the last", session, all, count, want)
	}
}

func TestSessionsByShortName(t *testing.T) {
	s := newSteering(t)
	s.emit("old", "session.ended", `"sluiceproject":"blog"`)
	s.emit("cd", "session.ended", `"sluiceproject":"other"`)
	s.run("control pause --session blog", cmdline.ExitOK, "^accepted\n$", `"blog" is session cd1 in blog on laptop by ann\n$`)
	s.run("control pause --json --session blog", cmdline.ExitOK, `^\{.*control.accepted.*\}\n$`, "is session cd1")
	s.run("control pause --json --session cd", cmdline.ExitFailed, `^\{.*no-route.*\}\n$`, "no-route")
	s.run("control cancel --session blog", cmdline.ExitOK, "^accepted\n$", "")
	s.got("cd1", 3, `"run":"r-cd1"`)
	for _, line := range []string{"timeline ab", "control cancel --session shop", "timeline shop"} {
		s.run(line, cmdline.ExitUsage, "^$", `(?s)\nab2 .*\nab1 .*is ambiguous: it fits 2 sessions`)
	}
	s.got("ab1", 0, "")
	s.run("timeline blog", cmdline.ExitOK, "^session cd1 of .* in blog on test by ann\n", "")
	s.emit("ab1", "progress.status", `"subject":"paused"`)
	s.run("sessions", cmdline.ExitOK, `^SESSION.* AGE +PROJECT +HOST +PERSON +LAST EVENT\nab1 +a +paused +0 +\w+ +shop +laptop +ann +progress`, "")
	s.run("sessions --json", cmdline.ExitOK, `"state":"active".*"project":"shop","host":"laptop","person":"ann","run":"r-ab1","paused":true`, "")
}

// Covers R1550.
func TestCommandMissesASessionWithALongerID(t *testing.T) {
	const uuid = "ab2b8c1e-77aa-4d0e-9c55-0123456789ab.2"
	s := newSteering(t)
	s.emit("cd1", "attention.requested", pushQuestion)
	const hint = `"cd" is only the start of "cd1"`
	for _, command := range []string{"cancel --scope session", "cancel --run r-cd1", "pause", "resume", "say hello", "respond --attention e1004 --option allow"} {
		s.run("control "+command+" --session cd", cmdline.ExitFailed, "^$", hint)
	}
	s.run("control cancel --session cd", cmdline.ExitUsage, "^$", hint)
	s.run("control respond --session cd --option allow --yes", cmdline.ExitUsage, "^$", hint)
	s.run("control pause --session ab", cmdline.ExitFailed, "^$", "no-route")
	s.run("sessions delete cd", cmdline.ExitFailed, "", `no session "cd"`)
	s.run("timeline cd", cmdline.ExitOK, "^session cd1 ", "")
	s.got("cd1", 0, "")

	s.startAgent(uuid, "docs", "control.cancel")
	s.run("control cancel --session ab", cmdline.ExitUsage, "^$", "it fits 3 sessions")
	s.run("sessions delete ab2b8c1e", cmdline.ExitFailed, "", "no session")
	s.run("control cancel --session ab2b8c1e", cmdline.ExitOK, "^accepted\n$", "is session "+uuid)
	s.got(uuid, 1, "control.cancel")
}

func TestControlByFilter(t *testing.T) {
	s := newSteering(t)
	s.emit("old", "run.started", `"sluiceproject":"shop"`)
	s.emit("old", "session.ended", `"severity":"info"`)
	const shop = ` --filter {"sluiceproject":"shop"}`
	s.run("control cancel"+shop, cmdline.ExitUsage, "^$", `(?s)\nab2 .*\nab1 .*not a terminal, so confirm with --yes`)
	s.got("ab1", 0, "")
	s.run("control cancel --yes"+shop, exitRejected, "^ab2 .*: skipped: unsupported.*\nab1 in shop.*: accepted\n$", "in 1 of 2 sessions")
	s.got("ab1", 1, `"run":"r-ab1"`)
	s.got("cd1", 0, "")
	s.emit("cd1", "run.finished", `"run":"r-cd1"`)
	const blog = ` --yes --filter {"sluiceproject":"blog"}`
	s.run("control cancel"+blog, cmdline.ExitOK, "skipped: no run is open\n$", "")
	s.run("control say hello --json"+blog, cmdline.ExitOK, `^\{"session":"cd1","id":"\w+","result":"accepted"\}\n$`, "")
	s.emit("posted", "run.started", `"sluiceproject":"blog"`)
	s.run("control pause"+blog, exitRejected, "^posted .*: skipped: its agent is not connected\ncd1 .*: accepted\n$", "")
	s.run(`control resume --filter {"agent":"nobody"}`, cmdline.ExitFailed, "^$", "selects no session")
	s.run("control resume --filter shop", cmdline.ExitUsage, "^$", "must be a JSON filter")
	s.run("control resume --filter=", cmdline.ExitUsage, "^$", "filter")
	s.run("control resume --session ab1"+shop, cmdline.ExitUsage, "^$", "cannot be combined")
}

func TestCancelReachesSubagentsThatOutliveTheirRun(t *testing.T) {
	s := newSteering(t)
	for _, session := range []string{"ab1", "cd1"} {
		s.emit(session, "run.finished", `"run":"r-`+session+`"`)
	}
	s.emit("cd1", "delegation.subagent.started", `"subject":"child"`)
	s.run("control cancel --session ab1", cmdline.ExitUsage, "^$", "has no open run")
	s.run(`control cancel --yes --filter {"session":["ab1","cd1"]}`, cmdline.ExitOK, "^cd1 .*: accepted\nab1 .*: skipped: no run is open\n$", "")
	s.got("ab1", 0, "")
	s.got("cd1", 1, `"run":"r-cd1"`)
	s.emit("cd1", "progress.status", `"cause":"c1","subject":"stopped"`)
	s.run("control cancel --session cd1 --id c1 --wait --wait-timeout 30s", cmdline.ExitOK, "^accepted\n", "")
	s.got("cd1", 2, `"run":"r-cd1"`)
}

// Covers R4700.
func TestCancelNamesTheLatestTurnOfACodingTool(t *testing.T) {
	s := newSteering(t)
	emit := func(typ, members string) {
		s.seq++
		s.publish(fmt.Sprintf(`{"aep":"0.1","id":"e%d","seq":%[1]d,"type":%q,"session":"cd1","time":"2026-01-01T00:00:00Z",`+
			`"source":"aep://laptop/agent/claude-code","agent":"claude-code",%s}`, s.seq, typ, members))
	}
	emit("delegation.subagent.started", `"subject":"child"`)
	emit("run.finished", `"run":"r-cd1"`)
	emit("run.started", `"run":"turn","data":{"trigger":"user"}`)
	emit("run.finished", `"run":"turn"`)
	for n, members := range []string{`"data":{"trigger":"agent"}`, `"cause":"e1004","capture":"none"`} {
		run := fmt.Sprintf(`"run":"own%d"`, n)
		emit("run.started", run+","+members)
		emit("run.finished", run)
		s.run("control cancel --session cd1", cmdline.ExitOK, "^accepted\n$", "")
		s.got("cd1", n+1, `"run":"turn"`)
	}
}

func TestControlSay(t *testing.T) {
	s := newSteering(t)
	s.run("control say --session ab1 hello", cmdline.ExitOK, "^accepted\n$", "^$")
	s.got("ab1", 1, `"capture":"redacted","data":{"text":"hello"}`)
	s.emit("ab1", "progress.status", `"cause":"c1"`)
	s.emit("ab1", aep.TypeInstructionDelivered, `"cause":"c1"`)
	s.emit("ab1", aep.TypeInstructionDropped, `"cause":"c2","data":{"reason":"session-ended"}`)
	s.run("control say --session ab1 --text hi --wait --id c1", cmdline.ExitOK, "^accepted\n.*delivered\n$", "^$")
	s.run("control say --session ab1 --text hi --wait --id c2", exitRejected, "^accepted\n.*dropped\n$", "dropped: session-ended")
	s.run("control say --session ab2 hello", exitRejected, "^rejected: unsupported", "--allow-say")
	s.run("control say --session ab1", cmdline.ExitUsage, "^$", "text is missing")
	s.run("control say --session ab1 two words", cmdline.ExitUsage, "^$", "in quotes")
	s.run("control say --session ab1 "+strings.Repeat("x", aep.MaxInstructionBytes+1), cmdline.ExitUsage, "^$", "longer than 8000")
}

const pushQuestion = `"data":{"kind":"permission","prompt":"Bash — ls\ngit push","command":{"start":7,"end":18},"options":[{"id":"allow"},{"id":"deny"}]}`

func TestRespondFindsTheQuestion(t *testing.T) {
	s := newSteering(t)
	s.emit("cd1", "attention.requested", pushQuestion)
	const shown = `(?s)\| ls\n +\| git push\n.*id=e1004\n`
	s.run("control respond --session blog --option allow", cmdline.ExitUsage, "^$", shown+".*not a terminal")
	s.run("control respond --session blog --yes", cmdline.ExitUsage, "^$", "say what to answer")
	s.run("control respond --session blog --option deny --yes", cmdline.ExitOK, "^accepted\n$", shown)
	s.run("timeline cd1", cmdline.ExitOK, shown, "")
	s.run("tail --no-follow", cmdline.ExitOK, shown, "")
	s.emit("cd1", "attention.requested", `"cause":"e1004","data":{"prompt":"Push?","respond_via":["oob"]}`)
	s.run("control respond --session cd1 --option deny --yes", cmdline.ExitUsage, "^$", "only the agent's window.*answer in the terminal")
	s.emit("page", "attention.requested", `"data":{"prompt":"Pay?","respond_via":["oob"],"for":["ada"]}`)
	s.run("control respond --session page --option deny --yes", cmdline.ExitUsage, "^$", "only the agent's window.*answer in the application")
	s.emit("cd1", "attention.requested", pushQuestion)
	s.emit("cd1", "attention.requested", pushQuestion)
	s.run("control respond --session cd1 --option deny --yes", cmdline.ExitUsage, "^$", "several questions are open")
	s.got("cd1", 1, `"subject":"e1004"`)
}

// A token that may only send commands needs no list for a whole ID.
func TestControlWithoutAList(t *testing.T) {
	s := newSteering(t)
	relay, _ := url.Parse(strings.TrimPrefix(s.env[0], "SLUICE_URL="))
	mux := http.NewServeMux()
	mux.Handle("/socket", httputil.NewSingleHostReverseProxy(relay))
	mux.HandleFunc("/sessions", func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusForbidden) })
	front := httptest.NewServer(mux)
	defer front.Close()
	s.run("control pause --session ab1 --url "+front.URL, cmdline.ExitOK, "^accepted\n$", "^$")
	s.run("control pause --session cd --url "+front.URL, cmdline.ExitFailed, "^$", "no-route")
}

// Covers R1552.
func TestForwardAnnouncesAQuestionOnce(t *testing.T) {
	s, r := newSteering(t), newForwardRig(t, map[string]int{"e1005": http.StatusBadRequest})
	s.env = append(s.env, r.env...)
	const forward, again = "forward --no-follow --since all --rate 1000", `,"data":{"respond_via":["oob"]}`
	s.emit("ab1", "attention.requested", pushQuestion)
	s.emit("ab2", "attention.requested", pushQuestion)
	s.run(forward+" --format slack", cmdline.ExitFailed, "", "could not deliver")
	s.emit("ab1", "attention.requested", `"cause":"e1004"`+again)
	s.emit("ab2", "attention.requested", `"cause":"e1005"`+again)
	s.run(forward+" --format slack", cmdline.ExitOK, "", `skipped attention.requested "e1006"`)
	s.run(forward+" --session ab1", cmdline.ExitOK, "", "")
	if got := r.all(); got != "e1004 e1005 e1007 e1004 e1006" {
		t.Errorf("received %s", got)
	}
}
