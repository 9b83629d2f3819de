package aepcmd

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/client/cmdline"
	"github.com/sluice-relay/sluice/internal/testrig/cmdtest"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// promptData is a question's data in the form of RFC 8785.
func promptData(prompt string) string { return `{"kind":"permission","prompt":"` + prompt + `"}` }

// questionLine returns a question of session ab1.
func questionLine(id string, seq int, capture, prompt string) string {
	return fmt.Sprintf(`{"aep":"0.1","id":%q,"seq":%d,"type":"attention.requested","session":"ab1","time":"2026-01-01T00:00:00Z",`+
		`"source":"aep://laptop/agent/a","agent":"a","capture":%q,"data":%s}`+"\n", id, seq, capture, promptData(prompt))
}

func (s *steering) publish(lines string) {
	s.t.Helper()
	if o := sluice.Run(s.t, strings.NewReader(lines), s.env, "emit"); o.Code != cmdline.ExitOK {
		s.t.Fatalf("%+v", o)
	}
}

// lastAnswer returns the capture level and the digests of the last command to ab1.
func (s *steering) lastAnswer() (capture string, digests []string) {
	s.t.Helper()
	var command struct {
		Capture string
		Data    struct{ Sluicedigests []string }
	}
	all := s.targets["ab1"].Received()
	if err := json.Unmarshal([]byte(all[len(all)-1]), &command); err != nil {
		s.t.Fatal(err)
	}
	return command.Capture, command.Data.Sluicedigests
}

// answers sends an answer, and checks that it is bound to exactly these prompts.
func (s *steering) answers(flags, capture string, prompts ...string) {
	s.t.Helper()
	s.run("control respond "+flags, cmdline.ExitOK, "^accepted\n$", "")
	var want []string
	for _, prompt := range prompts {
		want = append(want, fmt.Sprintf("%x", sha256.Sum256([]byte(promptData(prompt)))))
	}
	level, got := s.lastAnswer()
	slices.Sort(got)
	slices.Sort(want)
	if level != capture || !slices.Equal(got, want) {
		s.t.Errorf("%s: sent %q at %q, want %q at %q", flags, got, level, want, capture)
	}
}

// behind returns the URL of a proxy that answers some requests with a status.
func (s *steering) behind(status func(*http.Request) int) string {
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: s.addr})
	front := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if code := status(r); code != 0 && r.URL.Path != "/socket" {
			w.WriteHeader(code)
			return
		}
		proxy.ServeHTTP(w, r)
	}))
	s.t.Cleanup(front.Close)
	return front.URL
}

// Covers R1740 and R1741.
func TestAnswerCarriesDigests(t *testing.T) {
	t.Parallel()
	s := newSteering(t, "SLUICE_HISTORY=64MiB", "SLUICE_DATA="+t.TempDir())
	const unseen = "--session ab1 --attention q --option allow"
	s.run("control respond "+unseen, cmdline.ExitFailed, "^$", "holds no text")

	s.publish(questionLine("q", 2000, "metadata", "rm -rf data"))
	s.answers("--session ab1 --option allow --yes", "redacted", "rm -rf data")
	s.answers("--session ab1 --attention q --data {}", "redacted", "rm -rf data")
	s.run(`control respond --session ab1 --attention q --data {"sluicedigests":["own"]}`, cmdline.ExitOK, "", "")
	if _, got := s.lastAnswer(); !slices.Equal(got, []string{"own"}) {
		t.Errorf("sent %q in place of the payload's own digests", got)
	}

	s.answers("--session ab1 --attention q --option deny", "redacted", "rm -rf data")

	s.emit("ab2", "session.ended", `"severity":"info"`)
	s.publish(questionLine("p", 2001, "full", "git log"))
	const other = "--attention p --option allow"
	s.answers("--session shop "+other, "full", "git log")
	for _, place := range []string{"since", "from", "cursor"} {
		s.answers("--session ab1 "+other+s.only(place), "full", "git log")
	}
	sent := s.targets["ab1"].Executed()
	s.run("control respond "+unseen+s.only("nothing"), cmdline.ExitFailed, "^$", "found no text.*403")
	busy := s.behind(func(*http.Request) int { return http.StatusServiceUnavailable })
	s.run("control respond --timeout 3s --url "+busy+" "+unseen, cmdline.ExitFailed, "^$", "cannot read the question's text, so nothing was sent")
	s.got("ab1", sent, "")
	onlyRows := s.behind(func(r *http.Request) int {
		if r.URL.Path == "/sessions" {
			return 0
		}
		return http.StatusServiceUnavailable
	})
	s.run("control respond --timeout 3s --url "+onlyRows+" "+unseen, cmdline.ExitOK, "^accepted\n$", "warning: cannot read all texts")

	s.publish(strings.Replace(questionLine("bare", 2002, "", "make"), `"capture":"",`, "", 1))
	s.answers("--session ab1 --attention bare --option allow", "full", "make")
}

// only returns a flag for a relay that refuses the reads without a parameter.
func (s *steering) only(parameter string) string {
	return " --url " + s.behind(func(r *http.Request) int {
		if r.URL.Query().Has(parameter) {
			return 0
		}
		return http.StatusForbidden
	})
}

// Covers R1742.
func TestMismatchIsExplainedWithoutData(t *testing.T) {
	s := newSteering(t)
	s.emit("ab1", "control.rejected", `"cause":"c0","sluicereason":"digest-missing","capture":"none"`)
	s.run("timeline ab1", cmdline.ExitOK, "control.rejected the answer has no digest", "")
	s.emit("ab1", "control.rejected", `"cause":"c1","sluicereason":"question-differs","capture":"none"`)
	s.publish(questionLine("q", 2000, "redacted", "git log"))
	s.run("control respond --session ab1 --attention q --option allow --id c1", exitRejected, "^rejected\n$", "that the agent did not ask")
	s.run("timeline ab1", cmdline.ExitOK, "control.rejected the answer was for a text that the agent did not ask", "")
	s.emit("ab1", "control.rejected", `"cause":"c2","sluicereason":"text-withheld","capture":"none"`)
	s.run("control respond --session ab1 --attention q --option allow --id c2", exitRejected, "^rejected\n$", "higher ceiling.*lower capture level")
	s.run("timeline ab1", cmdline.ExitOK, "control.rejected the sender's capture ceiling hid", "")
}

// Covers R1743.
func TestControlSaysThatACommandMayHaveBeenApplied(t *testing.T) {
	t.Parallel()
	s := newSteering(t)
	s.run("control pause --session nobody --id c1", cmdline.ExitFailed, "^$", "if you have sent this --id before")

	agent := silentAgent(t, s.addr, "gone")
	go func() {
		defer agent.Close()
		for {
			m, err := agent.Next(poll.Patience)
			if err != nil || strings.Contains(string(m.Data), "control.pause") {
				return
			}
		}
	}()
	s.run("control pause --session gone --timeout 4s", exitUnanswered, "^no answer\n$", "may have been applied")
}

// silentAgent claims a session, and acknowledges nothing.
func silentAgent(t *testing.T, addr, session string) *relaytest.WS {
	t.Helper()
	w, err := relaytest.DialWS(addr, "/socket", relaytest.WSOptions{Token: cmdtest.Secret})
	for _, text := range []string{
		`{"type":"hello","versions":["0.1"],"role":"emitter"}`, relaytest.Event{Session: session}.JSON(), `{"type":"ping","t":"here"}`,
	} {
		if err == nil {
			err = w.SendText(text)
		}
	}
	for err == nil {
		m, readErr := w.Next(poll.Patience)
		if readErr == nil && strings.Contains(string(m.Data), `"here"`) {
			return w
		}
		err = readErr
	}
	t.Fatal(err)
	return nil
}

// Covers R2132.
func TestRespondFetchesALargeQuestion(t *testing.T) {
	s := newSteering(t)
	plan := strings.Repeat(`A step of the plan.\n`, 2000) + "The last step."
	s.publish(questionLine("q", 2002, "full", plan))
	const answer = "--session ab1 --option allow --yes"
	s.run("control respond "+answer, cmdline.ExitOK, "^accepted\n$", `> The last step\.\n +id=q\n`)
	s.answers(answer, "full", plan)

	listOnly := s.behind(func(r *http.Request) int {
		if r.URL.Path == "/sessions" {
			return 0
		}
		return http.StatusServiceUnavailable
	})
	s.run("control respond "+answer+" --url "+listOnly, cmdline.ExitUsage, "^$", "(?s)cannot fetch the question's text.*cannot be shown")
	s.got("ab1", 2, "")
}
