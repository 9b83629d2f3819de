package clients

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/auth/signed"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// prompt has characters that encoders of JSON spell differently.
const prompt = "Run <./deploy> & \"drop\" é€😀\u2028\x7f\x1b\n?"

// answer is what ask returns.
type answer struct {
	Allowed          bool
	Option, Text, By string
}

func (c call) wantAnswer(want answer) {
	c.t.Helper()
	if got := decode[answer](c.t, c.result()); got != want {
		c.t.Errorf("the answer is %+v, want %+v", got, want)
	}
}

// ask begins a question, and returns it once the relay has it.
func (m *team) ask(d *driver, session string, options object) (call, event) {
	m.t.Helper()
	members := object{"session": session, "prompt": prompt}
	maps.Copy(members, options)
	return d.begin("ask", members), m.await(session, "attention.requested")
}

// respond answers a question with this data, and returns the acknowledgement.
func (p *peer) respond(question event, data string) event {
	p.t.Helper()
	return p.command(relaytest.Event{Type: "control.attention.respond", Session: question.Session, Subject: question.ID, Capture: "full", Data: data})
}

// answer gives an answer with the question's digest, and returns the acknowledgement.
func (p *peer) answer(question event, given string) event {
	p.t.Helper()
	return p.respond(question, bound(p.t, question, given))
}

// bound returns the data of an answer with its question's digest.
func bound(t testing.TB, question event, given string) string {
	digest, err := aep.DigestOf(question.Data)
	if err != nil {
		t.Fatal(err)
	}
	return `{"answer":` + given + `,"sluicedigests":["` + digest + `"]}`
}

// wantRejection checks an acknowledgement's data.reason and sluicereason.
func wantRejection(t *testing.T, what string, ack event, reason, sluiceReason string) {
	t.Helper()
	if ack.Type != "control.rejected" || decode[object](t, ack.Data)["reason"] != reason || ack.SluiceReason != sluiceReason {
		t.Fatalf("%s gets %s, want a rejection as %s %s", what, ack.text, reason, sluiceReason)
	}
}

// digests returns the digest of a question, and that of its form at the level metadata.
func digests(t *testing.T, question event) (whole, lowered string) {
	whole, err := aep.DigestOf(question.Data)
	must(t, err)
	text, err := aep.Downlevel(nil, []byte(question.text), aep.LevelMetadata)
	must(t, err)
	lowered, err = aep.DigestOf(decode[event](t, text).Data)
	must(t, err)
	return whole, lowered
}

// allow returns the data of an Allow. An empty ceiling is left out.
func allow(digest, ceiling string) string {
	if ceiling != "" {
		ceiling = `,"sluiceceiling":"` + ceiling + `"`
	}
	return `{"answer":{"option":"allow"},"sluicedigests":["` + digest + `"]` + ceiling + `}`
}

// Without a history, the relay knows the question only if the client repeats it (R2755, R2760, R2761).
func TestAQuestionOutlastsARestart(t *testing.T) {
	forEachClient(t, func(t *testing.T, team *team) {
		team.start()
		alice := team.join("alice", nil)
		asking, question := team.ask(alice, "deploy", nil)
		data := decode[struct{ Kind, Prompt string }](t, question.Data)
		if data.Kind != "permission" || data.Prompt != prompt || question.Capture != "full" || question.Severity != "notice" {
			t.Errorf("the question is %s", question.text)
		}

		team.relay.Kill()
		team.start()
		wrong := team.dial(machine.people["alice"].Token, "deploy").respond(question, allow(strings.Repeat("0", 64), "full"))
		wantRejection(t, "a wrong digest", wrong, "invalid", "question-differs")

		alice.do("flush", nil)
		team.stop()
		team.start("SLUICE_HISTORY=0")
		if again := team.await("deploy", "attention.requested"); again.text != question.text {
			t.Errorf("the question returns as %s", again.text)
		}
		out, code := team.sluice(machine.people["carol"].Token, "control", "respond", "--session", "deploy", "--attention", question.ID, "--option", "allow", "--wait")
		if code != 0 {
			t.Fatalf("control respond exits with %d: %s", code, out)
		}
		asking.wantAnswer(answer{Allowed: true, Option: "allow", By: "carol"})
		alice.do("close", nil)
		for _, e := range team.wantTypes("deploy", "attention.requested", "control.accepted", "attention.answered", "attention.resolved")[1:] {
			if e.SluiceBy != "carol" || e.Cause == "" {
				t.Errorf("an outcome lacks its sender or cause: %s", e.text)
			}
		}
	})
}

// R2761
func TestAYesCountsOnlyForWhatWasAsked(t *testing.T) {
	forEachClient(t, func(t *testing.T, team *team) {
		team.start()
		alice := team.join("alice", nil)
		asking, question := team.ask(alice, "s", nil)
		whole, lowered := digests(t, question)
		p := team.dial(machine.people["alice"].Token, "s")
		for _, data := range []string{
			allow(lowered, "full"),
			allow(lowered, ""),
			allow(strings.ToUpper(whole), "full"),
			allow(whole+`","`+strings.Repeat("0", 64), ""),
			`{"answer":{"option":"allow"},"sluicedigests":[]}`,
			`{"answer":{"option":"allow"},"sluicedigests":null}`,
			`{"answer":{"option":"allow"},"sluicedigests":"` + whole + `"}`,
			`{"answer":{"text":"allow"},"sluicedigests":[""]}`,
		} {
			wantRejection(t, data, p.respond(question, data), "invalid", "question-differs")
		}
		for _, data := range []string{allow(lowered, "redacted"), allow(lowered, "metadata"), `{"answer":{"option":"allow"},"sluiceceiling":"none"}`} {
			wantRejection(t, data, p.respond(question, data), "invalid", "text-withheld")
		}
		for _, data := range []string{
			allow(lowered, "toString"),
			`{"answer":{"option":"allow","text":"only 80"}}`,
			`{"answer":{"option":"deny","Option":"allow"}}`,
			`{"answer":{"Option":"allow"}}`,
			`{"answer":{"option":"deny","option":"allow"}}`,
			`{"answer":{"option":"deny","\u006fption":"allow"}}`,
			`{"answer":{"option":"deny"},"answer":{"option":"allow"}}`,
			`{"answer":{"option":"allow"},"Answer":{"option":"deny"}}`,
			`{"answer":{"option":"maybe"}}`,
			`{"answer":{"option":["allow"]}}`,
			`{"answer":{"option":"allow","values":{"a":1}}}`,
			`{"answer":"allow"}`,
			`{}`,
		} {
			if !strings.Contains(data, "sluicedigests") {
				data = strings.Replace(`{"sluicedigests":["`+whole+`"],`+data[1:], ",}", "}", 1)
			}
			wantRejection(t, data, p.respond(question, data), "invalid", "")
		}
		for _, given := range []string{`{"option":"allow"}`, `{"text":"allow"}`, `{"text":"no"}`, `{"option":"deny","values":{"a":1}}`} {
			wantRejection(t, given, p.respond(question, `{"answer":`+given+`}`), "invalid", "digest-missing")
		}
		other := question
		other.ID = "another"
		wantRejection(t, "another subject", p.respond(other, allow(whole, "full")), "invalid", "")
		p.respond(question, allow(whole, "full"))
		asking.wantAnswer(answer{Allowed: true, Option: "allow", By: "alice"})
		wantRejection(t, "a second answer", p.respond(question, `{"answer":{"option":"deny"}}`), "invalid", "")
	})
}

// R2760, R2761
func TestValidAnswers(t *testing.T) {
	forEachClient(t, func(t *testing.T, team *team) {
		team.start()
		alice := team.join("alice", object{"agent": "dé ploy"})
		sessions := 0
		f := func(options object, data string, want answer) {
			t.Helper()
			sessions++
			session := fmt.Sprint("s", sessions)
			asking, question := team.ask(alice, session, options)
			whole, _ := digests(t, question)
			ack := team.dial(machine.people["alice"].Token, session).respond(question, strings.ReplaceAll(data, "DIGEST", whole))
			if ack.Type != "control.accepted" {
				t.Fatalf("%s gets %s", data, ack.text)
			}
			if want == (answer{}) {
				asking.fails("cancelled")
				return
			}
			want.By = "alice"
			asking.wantAnswer(want)
		}
		allowed, stopped := answer{Allowed: true, Option: "allow"}, answer{}
		regions := object{"options": []string{"eu", "us"}}
		f(nil, allow("DIGEST", "full"), allowed)
		f(nil, allow("DIGEST", ""), allowed)
		f(object{"capture": "redacted"}, allow("DIGEST", "redacted"), allowed)
		f(nil, `{"answer":{"option":"deny"},"sluicedigests":["lowered"],"sluiceceiling":"metadata"}`, answer{Option: "deny"})
		f(nil, `{"answer":{"option":"deny","text":"no"},"sluicedigests":["forged"],"sluiceceiling":"full"}`, answer{Option: "deny", Text: "no"})
		f(nil, `{"answer":{"text":" not today "},"sluicedigests":["DIGEST"]}`, answer{Option: "deny", Text: "not today"})
		f(regions, `{"answer":{"option":"us"},"sluicedigests":["DIGEST"]}`, answer{Option: "us"})
		f(regions, `{"answer":{"text":"EU"},"sluicedigests":["DIGEST"]}`, answer{Option: "eu"})
		f(regions, `{"answer":{"option":"deny"}}`, stopped)
		f(object{"text": true}, `{"answer":{"text":"allow"},"sluicedigests":["DIGEST"]}`, answer{Text: "allow"})
		f(object{"text": true}, `{"answer":{"text":"Deny"},"sluicedigests":["DIGEST"]}`, stopped)
		f(object{"text": true}, `{"answer":{"option":"deny"}}`, stopped)

		for _, wrong := range []object{
			{"prompt": ""},
			{"prompt": "?", "capture": "none"},
			{"prompt": "?", "text": true, "options": []string{"a"}},
			{"prompt": "?", "options": []string{"a", "a"}},
			{"prompt": "?", "from": []string{"*"}},
			{"prompt": "?", "from": []string{}},
		} {
			wrong["session"] = "unasked"
			alice.begin("ask", wrong).fails("usage")
		}
	})
}

// Covers R4810.
func TestAnAskerMayAcceptAnswersWithoutADigest(t *testing.T) {
	forEachClient(t, func(t *testing.T, team *team) {
		team.start()
		asking, question := team.ask(team.join("alice", nil), "s", object{"digest_optional": true})
		p := team.dial(machine.people["alice"].Token, "s")
		wantRejection(t, "a wrong digest", p.respond(question, allow("forged", "")), "invalid", "question-differs")
		wantRejection(t, "a low ceiling", p.respond(question, `{"answer":{"option":"allow"},"sluiceceiling":"metadata"}`), "invalid", "text-withheld")
		p.respond(question, `{"answer":{"option":"allow"}}`)
		asking.wantAnswer(answer{Allowed: true, Option: "allow", By: "alice"})
	})
}

// R2753, R2756, R2761
func TestOthersNeitherAnswerNorDisturbAQuestion(t *testing.T) {
	forEachClient(t, func(t *testing.T, team *team) {
		team.start()
		job := team.driver()
		job.do("connect", object{"url": team.url, "token": team.sign(signed.Claims{Subject: "job"})})
		asking, question := team.ask(job, "s", object{"from": []string{"carol"}})

		intruder := team.connect(machine.people["bob"].AdapterToken)
		intruder.say(relaytest.Event{ID: question.ID, Type: "attention.requested", Session: "s", Seq: 9, Data: `{"prompt":"Run git log?"}`}.JSON())
		intruder.until(func(e event) bool { return e.Type == "error" && e.Cause == question.ID })

		team.join("bob", nil).begin("ask", object{"session": "s", "prompt": prompt}).fails("refused/unauthorized")

		bob := team.dial(machine.people["bob"].Token, "s")
		for _, option := range []string{"allow", "deny"} {
			wantRejection(t, "bob's "+option, bob.respond(question, `{"answer":{"option":"`+option+`"}}`), "unauthorized", "not-asked")
		}
		claimed := bob.command(relaytest.Event{
			Type: "control.attention.respond", Session: "s", Subject: question.ID, Agent: "carol",
			Extra: `"sluiceby":"carol"`, Data: `{"answer":{"option":"allow"}}`,
		})
		wantRejection(t, "a claimed name", claimed, "unauthorized", "not-asked")
		team.dial(machine.people["carol"].Token, "s").answer(question, `{"option":"allow"}`)
		asking.wantAnswer(answer{Allowed: true, Option: "allow", By: "carol"})
	})
}

// Covers R4360.
func TestAQuestionSaysWhomItIsForOnlyIfAddressed(t *testing.T) {
	forEachClient(t, func(t *testing.T, team *team) {
		team.start()
		alice := team.join("alice", nil)
		names := []string{"carol", "zoë"}
		alice.begin("ask", object{"session": "nobody", "prompt": prompt, "addressed": true}).fails("usage")
		_, plain := team.ask(alice, "plain", object{"from": names})
		if _, isNamed := decode[object](t, plain.Data)["for"]; isNamed {
			t.Errorf("a question that is not addressed is %s", plain.text)
		}

		asking, question := team.ask(alice, "s", object{"from": names, "addressed": true})
		if got := decode[struct{ For []string }](t, question.Data).For; !slices.Equal(got, names) {
			t.Errorf("the question is for %q, want %q", got, names)
		}
		digest, _ := digests(t, question)
		forged, _ := digests(t, decode[event](t, []byte(strings.Replace(question.text, `"carol"`, `"bob"`, 1))))
		carol := team.dial(machine.people["carol"].Token, "s")
		wantRejection(t, "the digest of other names", carol.respond(question, allow(forged, "full")), "invalid", "question-differs")
		carol.respond(question, allow(digest, "full"))
		asking.wantAnswer(answer{Allowed: true, Option: "allow", By: "carol"})
	})
}

// Covers R3366.
func TestWhatAPersonTypesIsPublishedAtTheLevelFull(t *testing.T) {
	forEachClient(t, func(t *testing.T, team *team) {
		team.start()
		alice := team.join("alice", nil)
		f := func(session string, options object, given, want string) {
			t.Helper()
			options["capture"] = "metadata"
			asking, question := team.ask(alice, session, options)
			team.dial(machine.people["carol"].Token, session).answer(question, given)
			asking.result()
			if answered := team.await(session, "attention.answered"); answered.Capture != want {
				t.Errorf("want the level %s for %s", want, answered.text)
			}
		}
		f("option", object{}, `{"option":"allow"}`, "metadata")
		f("text", object{}, `{"option":"deny","text":"call Ann"}`, "full")
		f("form", object{"fields": []object{{"id": "note", "type": "string"}}}, `{"option":"allow","values":{"note":"call Ann"}}`, "full")
	})
}

// R2760
func TestAQuestionEndsWithItsAsker(t *testing.T) {
	forEachClient(t, func(t *testing.T, team *team) {
		team.start()
		alice := team.join("alice", nil)
		alice.begin("ask", object{"session": "late", "prompt": prompt, "timeout": 100}).fails("timeout")

		asking, _ := team.ask(alice, "stopped", object{"from": []string{"carol"}})
		team.dial(machine.people["bob"].Token, "stopped").command(relaytest.Event{Type: "control.cancel", Session: "stopped"})
		asking.fails("cancelled")

		asking, _ = team.ask(alice, "ended", nil)
		alice.emit("ended", "session.ended")
		asking.fails("cancelled")

		if team.client != "blocking" { // where only a signal interrupts a call
			asking, _ = team.ask(alice, "aborted", nil)
			alice.do("abort", object{"target": asking.n})
			asking.fails("cancelled")
			team.await("aborted", "attention.resolved")
		}

		asking, _ = team.ask(alice, "closed", nil)
		alice.do("close", nil)
		asking.fails("cancelled")

		team.wantTypes("late", "attention.requested", "attention.timeout")
		team.wantTypes("stopped", "attention.requested", "control.accepted", "attention.resolved")
		team.wantTypes("ended", "attention.requested", "attention.resolved", "session.ended")
		team.wantTypes("closed", "attention.requested", "attention.resolved")
	})
}

// The asker is "sluice ask", so the digests are compared with another implementation's (R2762).
func TestAnAnswerIsBoundToTheQuestionThatWasRead(t *testing.T) {
	forEachClient(t, func(t *testing.T, team *team) {
		team.start()
		exited := make(chan int, 1)
		go func() {
			_, code := team.sluice(team.sign(signed.Claims{Subject: "job"}), "ask", "--timeout", poll.Patience.String(), "--", "Deploy é€😀 <now>?")
			exited <- code
		}()
		read := func(ceiling string) (*driver, event) {
			reader := team.driver()
			reader.do("connect", object{"url": team.url, "token": team.sign(signed.Claims{Subject: "reader", Capture: ceiling})})
			reader.do("follow", object{"cursor": "start", "filter": object{"type": "attention.requested"}})
			return reader, reader.next(1)[0].Event
		}
		allowing := func(shown event) object {
			return object{"session": shown.Session, "type": typeAnswer, "question": shown, "data": object{"answer": object{"option": "allow"}}}
		}
		guest, blank := read("metadata")
		guest.begin("command", allowing(blank)).fails("rejected/text-withheld")

		reader, question := read("redacted")
		forged := question
		forged.text = strings.Replace(question.text, `"kind":"permission"`, `"kind":"input"`, 1)
		reader.begin("command", allowing(forged)).fails("rejected/question-differs")
		// This reader can only have got a blank repeat from a forger.
		reader.begin("command", allowing(blank)).fails("rejected/question-differs")
		reader.do("command", allowing(question))
		if code := <-exited; code != 0 {
			t.Errorf("ask exits with %d", code)
		}
	})
}

// R2762
func TestTheDigestIsThatOfRFC8785(t *testing.T) {
	const data = `{"n":[1.0,-0.0,0.1,1e21,1e-7,123456789012345680000,0.000001,1.5e300],"😀":null,"\ufb33":true,"10":{"b":[],"a":{}},"9":"\u2028\u007f\u001f<"}`
	forEachClient(t, func(t *testing.T, team *team) {
		team.start()
		alice := team.join("alice", object{"commands": []string{"control.attention.respond"}})
		alice.emit("s", "session.started")
		alice.do("flush", nil)
		question := decode[event](t, []byte(relaytest.Event{Type: "attention.requested", Session: "s", Data: data}.JSON()))
		alice.do("command", object{"session": "s", "type": "control.attention.respond", "question": question, "data": object{"answer": object{"text": "yes"}}})

		sent := alice.calls()[0].Event
		got := decode[struct {
			SluiceDigests []string
			SluiceCeiling string
		}](t, sent.Data)
		want, _ := digests(t, question)
		if len(got.SluiceDigests) != 1 || got.SluiceDigests[0] != want || got.SluiceCeiling != "full" || sent.Subject != question.ID {
			t.Errorf("the answer is %s, want the digest %s", sent.text, want)
		}
	})
}

// R2753, R2760
func TestALateAcknowledgementLeavesTheNextSessionsQuestionOpen(t *testing.T) {
	forEachClient(t, func(t *testing.T, team *team) {
		team.start()
		alice := team.join("alice", object{"commands": []string{vendorCommand}})
		alice.emit("s", "session.started")
		alice.do("flush", nil)
		sender := team.dial(machine.people["alice"].Token, "s")
		slow := relaytest.Event{ID: "c1", Type: vendorCommand, Session: "s", NoSeq: true, Data: `{"sleep":500}`}
		sender.say(slow.JSON())
		for len(alice.calls()) == 0 {
			alice.do("flush", nil)
		}
		alice.emit("s", "session.ended")
		asking, question := team.ask(alice, "s", nil)
		sender.command(slow)
		if ack := sender.answer(question, `{"option":"allow"}`); ack.Type != "control.accepted" {
			t.Fatalf("the answer gets %s", ack.text)
		}
		asking.wantAnswer(answer{Allowed: true, Option: "allow", By: "alice"})
	})
}
