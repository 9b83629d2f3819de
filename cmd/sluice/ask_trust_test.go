package main

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"maps"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/client/cmdline"
	"github.com/sluice-relay/sluice/internal/testrig/cmdtest"
	"github.com/sluice-relay/sluice/internal/testrig/fixture"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// grantToken returns the token that blueGrant gives to a name.
func grantToken(name string) string { return fmt.Sprintf("%x", sha256.Sum256([]byte(name))) }

// blueGrant returns a grant in ada's fleet, for newAskWorld.
func blueGrant(name, rest string) string {
	return fmt.Sprintf("[[grant]]\nname = %q\nfleet = \"blue\"\ntoken = %q\n%s\n", name, grantToken(name), rest)
}

// askAs asks with the token of a blueGrant.
func (w *askWorld) askAs(name string, args ...string) *asking {
	cmd, _ := cmdtest.Command(w.t, w.as(grantToken(name)), append([]string{"ask"}, args...)...)
	return w.start(cmd)
}

// events returns a session's events as ada reads them.
func (w *askWorld) events(r askRow, flags ...string) (events []map[string]any) {
	args := append([]string{"tail", "--no-follow", "--json", "--session", r.Session}, flags...)
	for line := range strings.Lines(run(w.t, w.as(w.ada.Token), args...).Stdout) {
		var event map[string]any
		fixture.NoError(w.t, json.Unmarshal([]byte(line), &event))
		events = append(events, event)
	}
	return events
}

// R2540, R2541: the relay takes a forged close from the asker's own token, and then
// lists only the repeat.
func TestAskRejectsAllowForABlankRepeatAfterAForgedClose(t *testing.T) {
	w := newAskWorld(t, "")
	a := w.ask("--command", "./deploy --drop-database", "Deploy?")
	row := w.question()
	blank := w.events(row, "--capture", "metadata")[1]
	closing := maps.Clone(blank)
	maps.Copy(closing, map[string]any{"id": "close", "seq": 5, "type": "attention.timeout", "subject": blank["id"], "data": map[string]any{}})
	blank["seq"] = 6
	blank["source"] = "urn:example:forger"
	var forged strings.Builder
	fixture.NoError(t, json.NewEncoder(&forged).Encode(closing))
	fixture.NoError(t, json.NewEncoder(&forged).Encode(blank))
	if o := cmdtest.Program(sluice).Run(t, strings.NewReader(forged.String()), w.as(w.ada.AdapterToken), "emit"); o.Code != 0 {
		t.Fatalf("emit: %+v", o)
	}

	data, err := json.Marshal(blank["data"])
	fixture.NoError(t, err)
	digest, err := aep.DigestOf(data)
	fixture.NoError(t, err)
	const answer = `{"answer":{"option":%q},"sluicedigests":[%q],"sluiceceiling":"full"}`
	w.respond(row, 3, "--data", fmt.Sprintf(answer, "allow", digest))
	w.respond(row, 0, "--data", fmt.Sprintf(answer, "deny", digest))
	a.exits(t, 3, "Denied by ada")
}

// R2544, R2545, R2546
func TestAskForNamedPeople(t *testing.T) {
	const answers = `may = ["observe", "control"]`
	w := newAskWorld(t, blueGrant("ci", `may = ["publish"]`)+blueGrant("bob", answers+"\nanswers_for = [\"*\"]")+
		blueGrant("eve", answers+"\ncapture = \"metadata\""))
	a := w.askAs("ci", "--for", "grace, ada", "--label", "production", "Deploy?")
	row := w.question()
	if prompt := row.Questions[0].Data["prompt"]; prompt != "[production] Deploy?" {
		t.Errorf("prompt: %q", prompt)
	}
	for name, want := range map[string]string{"bob": "only for grace or ada, and you answered as bob", "eve": "for other people"} {
		o := run(t, w.as(grantToken(name)), "control", "respond", "--session", row.Session, "--attention", row.Questions[0].ID, "--option", "allow")
		if o.Code != 3 || !strings.Contains(o.Stdout+o.Stderr, want) {
			t.Errorf("%s: want %q: %+v", name, want, o)
		}
	}
	w.respond(row, 0, "--option", "allow")
	a.exits(t, 0, "Allowed by ada")
	exclusive := 0
	for _, event := range w.events(row) {
		if event[aep.AttrExclusive] == true {
			exclusive++
		} else if event["agent"] == "ask" && event["type"] != "attention.routed" {
			t.Errorf("not exclusive: %v", event)
		}
	}
	if exclusive == 0 {
		t.Error("no event is exclusive")
	}

	a = w.askAs("ci", "--for", "grace", "Deploy?")
	w.control(w.question(), 0, "cancel", "--scope", "session")
	a.exits(t, 3, "Stopped by ada")
}

// Covers R2545, R4970.
func TestAskForNamedPeopleWithAPersonalToken(t *testing.T) {
	const answers = `may = ["observe", "control"]`
	w := newAskWorld(t, blueGrant("bob", answers)+blueGrant("eve", answers))
	allow := func(name string, row askRow) int {
		return run(t, w.as(grantToken(name)), "control", "respond", "--session", row.Session, "--attention", row.Questions[0].ID, "--option", "allow").Code
	}
	a := w.ask("--for", "bob", "Deploy?")
	row := w.question()
	w.respond(row, 3, "--option", "allow")
	if eve, bob := allow("eve", row), allow("bob", row); eve != 3 || bob != 0 {
		t.Fatalf("eve's answer exits with %d, and bob's with %d", eve, bob)
	}
	a.exits(t, 0, "Allowed by bob")

	a = w.ask("Delete?")
	row = w.question()
	if allow("bob", row) == 0 {
		t.Error("bob has answered a question that is not for him")
	}
	w.respond(row, 0, "--option", "allow")
	a.exits(t, 0, "Allowed by ada")
}

// Covers R2257.
func TestAskShowsARecipientOnlyWithKeepPII(t *testing.T) {
	w := newAskWorld(t, "")
	for flag, want := range map[string]bool{"--keep-pii": true, "--label=mail": false} {
		a := w.ask(flag, "--command", "mail kim@example.com "+w.ada.AdapterToken, "Send?")
		row := w.question()
		prompt := fmt.Sprint(row.Questions[0].Data["prompt"])
		if strings.Contains(prompt, "kim@example.com") != want || strings.Contains(prompt, w.ada.AdapterToken) {
			t.Errorf("%s: the prompt is %q", flag, prompt)
		}
		w.respond(row, 0, "--option", "allow")
		a.exits(t, 0, "Allowed by ada")
	}
}

// Covers R4365.
func TestAskNamesItsPeopleOnlyIfAddressed(t *testing.T) {
	w := newAskWorld(t, blueGrant("ci", `may = ["publish"]`))
	if o := run(t, w.as(grantToken("ci")), "ask", "--addressed", "Deploy?"); o.Code != cmdline.ExitUsage || !strings.Contains(o.Stderr, "needs --for") {
		t.Errorf("without names: %+v", o)
	}
	for flag, want := range map[string]string{"--addressed": "[grace@example.com ada]", "--addressed=false": "<nil>"} {
		a := w.askAs("ci", "--for", "grace@example.com,ada", flag, "Deploy?")
		row := w.question()
		if got := fmt.Sprint(row.Questions[0].Data["for"]); got != want {
			t.Errorf("%s: data.for is %s, want %s", flag, got, want)
		}
		w.respond(row, 0, "--option", "allow")
		a.exits(t, 0, "Allowed by ada")
	}
}

// R2548
func TestAskRefusesInputInWhichItCannotFindSecrets(t *testing.T) {
	w := newAskWorld(t, "")
	const script = "DB_PASSWORD=hunter2hunter2 ./migrate\r\n"
	widen := func(zeros string) string { return strings.Join(strings.Split(script, ""), zeros) + zeros }
	for _, text := range []string{
		"\xff\xfel\x00s\x00", "\xff\xfe" + widen("\x00"), "\x00" + widen("\x00"), widen("\x00\x00\x00"), "cd app\n" + widen("\x00"),
	} {
		for _, args := range [][]string{{"ask", "--timeout", "1ms", "--command", "-", "Run?"}, {"ask", "--timeout", "1ms", "-"}} {
			o := cmdtest.Program(sluice).Run(t, strings.NewReader(text), w.as(w.ada.AdapterToken), args...)
			if o.Code != cmdline.ExitUsage || !strings.Contains(o.Stderr, "as UTF-8") {
				t.Errorf("%q: %+v", text, o)
			}
		}
	}

	cmd, _ := cmdtest.Command(t, w.as(w.ada.AdapterToken), "ask", "-")
	cmd.Stdin = strings.NewReader("\uFEFFDeploy?\r\n")
	a := w.start(cmd)
	row := w.question()
	if prompt := row.Questions[0].Data["prompt"]; prompt != "Deploy?" {
		t.Errorf("prompt: %q", prompt)
	}
	w.respond(row, 0, "--option", "allow")
	a.exits(t, 0, "Allowed by ada")
}

// Covers R1732 and R4810.
func TestAskNeedsADigestUnlessThatIsOptional(t *testing.T) {
	w := newAskWorld(t, blueGrant("ci", `may = ["publish"]`))
	for flag, want := range map[string]string{"--digest-optional": "control.accepted", "--digest-optional=false": "digest-missing"} {
		a := w.askAs("ci", flag, "Deploy?")
		row := w.question()
		ws, err := relaytest.DialWS(w.relay.Addr, "/socket", relaytest.WSOptions{Token: w.ada.Token})
		fixture.NoError(t, err)
		command := relaytest.Command("control.attention.respond", row.Session)
		command.Subject, command.Data = row.Questions[0].ID, `{"answer":{"option":"allow"}}`
		fixture.NoError(t, ws.SendText(`{"type":"hello","versions":["0.1"],"role":"both"}`))
		fixture.NoError(t, ws.SendText(command.JSON()))
		poll.Until(t, want, func() bool { return strings.Contains(fmt.Sprint(w.events(row)), want) })
		_ = ws.Close()
		if want == "digest-missing" {
			w.respond(row, 0, "--option", "allow")
		}
		a.exits(t, 0, "Allowed by ada")
	}
}
