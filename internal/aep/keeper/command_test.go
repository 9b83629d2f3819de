package keeper_test

import (
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/codec/aep"
)

// Covers R5022.
func TestAnAnswerGetsTheChecksOfAnyAsker(t *testing.T) {
	withNode(t, func(t *testing.T, n *node) {
		q, other := n.open("k"), n.open("other", object{"data": permission("Refund 1 euro?")})
		forged := q
		forged.Data = other.Data
		misaddressed := q
		misaddressed.ID = other.ID
		n.command("ada", allow(forged), "question-differs")
		n.command("ada", allow(misaddressed), "question-closed")
		n.command("ada", commandFor(q, "control.attention.respond", object{"answer": object{"option": "allow"}}), "digest-missing")
		n.command("ada", answerTo(q, object{"option": "allow", "text": "only 80"}), "invalid")
		n.command("ada", answerTo(q, object{"option": "allow", "values": object{"euros": 80}}), "invalid")
		n.command("phone", allow(forged), "text-withheld") // it states no ceiling
		n.command("viewer", allow(q), "unauthorized")
		n.command("narrow", allow(q), "no-route")
		n.command("narrow", stop(q), "no-route")
		n.command("red", allow(q), "no-route")
		n.command("ada", commandFor(q, "control.pause", object{}), "unsupported")
		n.command("ada", stop(event{ID: "x", Session: aep.KeptPrefix + strings.Repeat("0", aep.KeptDigits)}), "no-route")
		n.want("k", "open")

		n.command("phone", deny(forged), "accepted")
		n.want("k", "deny by phone")
		n.command("narrow", allow(n.open("shop", shop)), "accepted")
		n.command("plain", allow(other), "accepted")
	})
}

// Covers R5022.
func TestAnAnswerNeedsTheCeilingEvenWithTheRightDigest(t *testing.T) {
	withNode(t, func(t *testing.T, n *node) {
		for _, level := range []string{"redacted", "full"} {
			q := n.open(level, object{"capture": level})
			n.command("phone", allow(q), "text-withheld")
			n.want(level, "open")
			n.command("phone", deny(q), "accepted")
		}
		n.command("phone", allow(n.open("shown", object{"capture": "metadata"})), "accepted")
		n.want("shown", "allow by phone")
	})
}

// Covers R5022.
func TestAnAnswersTextReachesOnlyTheRecordAndItsEvent(t *testing.T) {
	withNode(t, func(t *testing.T, n *node) {
		input := object{"data": object{"kind": "input", "prompt": "Which account?"}}
		q := n.open("k", input)
		long := strings.Repeat("é", 4097)
		n.command("ada", answerTo(q, object{"text": long}), "invalid")
		audit := n.JoinAs("viewer", `{"type":"subscribe","id":"q","filter":{"type":"control.attention.respond"}}`)
		n.command("ada", answerTo(q, object{"text": "savings"}), "accepted")
		if copies := strings.Join(audit.Frames(), ""); !strings.Contains(copies, q.ID) || strings.Contains(copies, "savings") {
			t.Errorf("audit copies: %s", copies)
		}
		n.want("k", "savings by ada", input)
		n.want("k", "taken", input)

		redacted := object{"capture": "redacted"}
		n.command("ada", answerTo(n.open("with", input, redacted), object{"text": "hunter2"}), "accepted")
		wantParts(t, n.events("with")[3].text, `"capture":"full"`)
		n.allowed("without", redacted)
		wantParts(t, n.events("without")[3].text, `"capture":"redacted"`)

		n.command("ada", answerTo(n.open("denied", input), object{"option": "deny", "text": long}), "accepted")
		n.want("denied", "deny "+long[:8<<10]+"… by ada", input)
	})
}

// Covers R5021, R5051.
func TestWhatAPersonTypesIsContentUnderAQuestionWithoutAny(t *testing.T) {
	withNode(t, func(t *testing.T, n *node) {
		metadata := object{"capture": "metadata"}
		n.command("ada", answerTo(n.open("reason", metadata), object{"option": "deny", "text": "hunter2"}), "accepted")
		n.command("ada", allowWith(n.open("form", refund("metadata")), "80"), "accepted")
		n.allowed("plain", metadata)
		wantParts(t, n.events("plain")[3].text, `"capture":"metadata"`)
		for _, path := range []string{"/questions", "/stream?cursor=start&live=0"} {
			wantParts(t, n.get("ada", path), "hunter2", "too")
			wantParts(t, n.get("phone", path), `"option":"allow"`, `"option":"deny"`)
			wantNone(t, n.get("phone", path), "hunter2", "too")
		}
	})
}

// Covers R5021.
func TestOnlyItsAskerGetsATextThatItWouldRedact(t *testing.T) {
	withNode(t, func(t *testing.T, n *node) {
		for _, capture := range []string{"metadata", "redacted", "full"} {
			input := object{"capture": capture, "data": object{"kind": "input", "prompt": "The password?"}}
			n.command("ada", answerTo(n.open(capture, input), object{"text": "hunter-" + capture}), "accepted")
			n.want(capture, "hunter-"+capture+" by ada", input)
		}
		for _, path := range []string{"/questions", "/stream?cursor=start&live=0"} {
			wantParts(t, n.get("bob", path), "[filled in]", "hunter-full")
			wantNone(t, n.get("bob", path), "hunter-metadata", "hunter-redacted")
		}
	})
}

// Covers R5014, R5021, R5022.
func TestTheFirstCommandCountsAndItsRepeatIsAcknowledged(t *testing.T) {
	withNode(t, func(t *testing.T, n *node) {
		q := n.open("k")
		first := allow(q)
		n.command("ada", first, "accepted")
		n.command("bob", deny(q), "question-closed")
		n.command("ada", first, "accepted")
		n.command("bob", first, "question-closed")
		n.want("k", "allow by ada")
		n.command("bob", stop(q), "question-closed")
		n.want("k", "taken")
		n.wantEvents("k", "accepted answered rejected:question-closed accepted rejected:question-closed resolved ended rejected:question-closed")
		events := n.events("k")
		wantEqual(t, "the repeated acknowledgement", events[5].text, events[2].text)
		wantEqual(t, "the last position", events[9].Seq, 8)

		q = n.allowed("stopped")
		first = stop(q)
		n.command("bob", first, "accepted")
		wantEqual(t, "who has stopped it", n.want("stopped", "withdrawn").By, "bob")
		n.wantEvents("stopped", "accepted answered accepted resolved:withdrawn ended")
		n.command("bob", first, "accepted")

		q = n.open("denied")
		n.command("ada", deny(q), "accepted")
		n.wantEvents("denied", "accepted answered resolved ended")
		n.command("bob", allow(q), "question-closed")
		n.command("bob", stop(q), "question-closed")
		n.want("denied", "deny by ada")
	})
}
