package clients

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/auth/signed"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/process"
	"github.com/sluice-relay/sluice/internal/testrig/slow"
)

// answerCase is an answer to a question, and what its asker makes of it.
type answerCase struct {
	kind         string // permission, options or text
	given        string // data.answer
	option, text string // both are empty for a rejection
}

var offeredOptions = []string{"eu", "us"}

// answerCases returns the table. A rejection leaves its question open for the next row.
func answerCases(t *testing.T) []answerCase {
	// longest fills a command with one character, which is spelled as in JSON.
	longest := func(character string) answerCase {
		text := `"(` + strings.Repeat(character, (1<<20-1<<10)/len(character)) + `)"`
		return answerCase{"text", `{"text":` + text + `}`, "", decode[string](t, []byte(text))}
	}
	cases := []answerCase{
		{"permission", `{}`, "", ""},
		{"permission", `{"option":"maybe"}`, "", ""},
		{"permission", `{"option":"Allow"}`, "", ""},
		{"permission", `{"option":"allow","text":7}`, "", ""},
		{"permission", `{"option":"allow","values":{"a":1}}`, "", ""},
		{"permission", `{"option":"deny","Option":"allow"}`, "", ""},
		{"permission", `{"option":"allow","text":"only 80"}`, "", ""},
		{"permission", `{"option":"allow","text":" "}`, "allow", ""},
		{"permission", `{"option":"deny","text":" only 80 "}`, "deny", "only 80"},
		{"permission", `{"text":" ALLOW\n"}`, "allow", ""},
		{"permission", `{"text":"yes"}`, "deny", "yes"},
		{"options", `{"option":"allow"}`, "", ""},
		{"options", `{"text":"mars"}`, "", ""},
		{"options", `{"option":"us","values":{}}`, "us", ""},
		{"options", `{"text":"EU"}`, "eu", ""},
		{"text", `{"text":" \n"}`, "", ""},
		{"text", `{"option":"allow"}`, "", ""},
		{"text", `{"text":"\u00a0allow "}`, "", "allow"},
		longest(`\u0001`),
	}
	if !slow.On() {
		return cases
	}
	// Encoders disagree on the size of each of these.
	return append(cases, longest("<"), longest("é😀\u2028"))
}

// checkAnswers runs the table. Ask publishes a question, and returns a function that waits for its answer.
func (m *team) checkAnswers(ask func(kind string) func() answer) {
	t := m.t
	person := m.connect(machine.people["alice"].Token)
	person.say(`{"type":"subscribe","delay":"0","filter":{"type":["attention.*","control.accepted","control.rejected"]}}`)
	person.until(func(e event) bool { return e.Type == "subscribed" })
	var question event
	var result func() answer
	for _, c := range answerCases(t) {
		if result == nil {
			result = ask(c.kind)
			question = person.until(func(e event) bool { return e.Type == "attention.requested" })
		}
		ack := person.answer(question, c.given)
		if c.option == "" && c.text == "" {
			wantRejection(t, c.given, ack, "invalid", "")
			continue
		}
		if ack.Type != "control.accepted" {
			t.Fatalf("%.60s gets %s", c.given, ack.text)
		}
		if got := result(); got.Option != c.option || got.Text != c.text || got.By != "alice" {
			t.Errorf("%.60s gives %.60v, with %d bytes of text", c.given, got, len(got.Text))
		}
		person.until(func(e event) bool { return e.Type == "attention.answered" && e.Subject == question.ID })
		result = nil
	}
}

// R2761, R3366
func TestTheClientsFollowTheTableOfAnswers(t *testing.T) {
	forEachClient(t, func(t *testing.T, team *team) {
		team.start()
		alice := team.join("alice", nil)
		team.checkAnswers(func(kind string) func() answer {
			request := object{"session": fmt.Sprint("s", alice.last), "prompt": "Deploy?", "text": kind == "text"}
			if kind == "options" {
				request["options"] = offeredOptions
			}
			asking := alice.begin("ask", request)
			return func() answer { return decode[answer](t, asking.result()) }
		})
		alice.do("close", nil)
	})
}

// R2251, R3366
func TestSluiceAskFollowsTheTableOfAnswers(t *testing.T) {
	t.Parallel()
	team := newTeam(t, "sluice ask", nil)
	team.start()
	team.checkAnswers(func(kind string) func() answer {
		args := []string{"ask", "--url", "http://" + team.plain, "--json", "--timeout", poll.Patience.String()}
		switch kind {
		case "text":
			args = append(args, "--text")
		case "options":
			for _, option := range offeredOptions {
				args = append(args, "--option", option)
			}
		}
		var out bytes.Buffer
		cmd := process.Command(program, append(args, "--", "Deploy?"), "HOME="+team.home, "AEP_TOKEN="+team.sign(signed.Claims{Subject: "job"}))
		cmd.Stdout = &out
		cmd.Stderr = t.Output()
		must(t, cmd.Start())
		t.Cleanup(func() {
			_ = cmd.Process.Kill()
			_ = cmd.Wait()
		})
		return func() answer {
			_ = cmd.Wait() // a denial has the exit code 3
			return decode[answer](t, out.Bytes())
		}
	})
}
