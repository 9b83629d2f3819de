//go:build linux

package adapter

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/adapter/hooks"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// allowShown returns an answer that allows a question, given as its event was shown.
func (r *rig) allowShown(event string) string {
	var shown struct {
		ID   string
		Data json.RawMessage
	}
	must(r, json.Unmarshal([]byte(event), &shown))
	digest, err := aep.DigestOf(shown.Data)
	must(r, err)
	command := relaytest.Command("control.attention.respond", "s1")
	command.Subject, command.Data = shown.ID, fmt.Sprintf(`{"answer":{"option":"allow"},%q:[%q]}`, aep.MemberDigests, digest)
	return command.JSON()
}

// R1732
func TestAnswerMustBeForWhatWasPublished(t *testing.T) {
	for _, level := range []string{"metadata", "redacted", "full"} {
		r := newRig(t).withRelay(testToken)
		r.cfg.Capture, r.cfg.AttentionCapture = "none", level
		r.start()
		shown, reply := r.askAbout(t.Context(), "DB_PASS=planted4Secret9 make <é> && true")
		r.send(r.allowShown(strings.Replace(shown, `"prompt":"`, `"prompt":"git log `, 1)))
		r.expect("control.rejected", `"sluicereason":"question-differs"`)
		if len(reply) > 0 {
			t.Fatalf("%s: a rejected answer led to the reply %q", level, <-reply)
		}
		r.send(r.allowShown(shown))
		r.expect("control.accepted", "")
		r.expect("attention.answered", "")
		r.expect("attention.resolved", `"answered"`)
		if got := <-reply; !strings.Contains(got, `"allow"`) {
			t.Errorf("%s: reply %q", level, got)
		}
	}
}

// newOwnedRig returns a rig whose adapter is alice's, in a fleet with owners. The
// token of each grant is tokenOf its name.
func newOwnedRig(t *testing.T) *rig {
	access := "[fleet.default]\nowners = true\n"
	for name, may := range map[string]string{"alice": "control", "alice/adapter": "publish", "bob": "control", "bob/adapter": "publish"} {
		access += fmt.Sprintf("[[grant]]\nname = %q\nfleet = \"default\"\nmay = [%q]\ntoken_sha256 = \"%x\"\n", name, may, sha256.Sum256([]byte(tokenOf(name))))
	}
	path := filepath.Join(t.TempDir(), "access.toml")
	must(t, os.WriteFile(path, []byte(access), 0o600))
	r := newRig(t).withRelay(testToken, "SLUICE_ACCESS="+path)
	r.cfg.Token = tokenOf("alice/adapter")
	return r
}

func tokenOf(grant string) string { return "credential-of-" + grant }

// sendAs sends a message on a new connection of a grant.
func (r *rig) sendAs(grant, text string) {
	ws, err := relaytest.DialWS(r.cfg.URL, "/socket", relaytest.WSOptions{Token: tokenOf(grant)})
	must(r, err)
	r.Cleanup(func() { _ = ws.Close() })
	must(r, ws.SendText(`{"type":"hello","versions":["0.1"],"role":"both"}`))
	must(r, ws.SendText(text))
}

// R1733, R1734, R1735
func TestRecordNamesTheFirstSender(t *testing.T) {
	r := newOwnedRig(t).start()
	question, _ := r.ask(t.Context())
	command := r.answer(question, "allow")
	r.sendAs("alice", command)
	accepted := r.expect("control.accepted", `"sluiceby":"alice"`)
	r.expect("attention.answered", `"by":"alice"`)
	r.expect("attention.resolved", `"sluiceby":"alice"`)
	r.send(command)
	r.expect("control.accepted", accepted)

	r.sendAs("bob", relaytest.Command("control.cancel", "s1").JSON())
	r.expect("control.accepted", `"sluiceby":"bob"`)
	r.send(relaytest.Command("control.resume", "s1").JSON())
	r.expect("control.rejected", `"sluiceby":"(plain)"`)
}

// R1736
func TestAnotherOwnersSessionStallsNothing(t *testing.T) {
	r := newOwnedRig(t)
	r.sendAs("bob/adapter", relaytest.Event{Type: "tool.requested", Session: "s1", Data: `{"tool":{"name":"bobs"}}`}.JSON())
	r.expect("tool.requested", "bobs")
	r.start().hook("PermissionRequest", "make") // would wait for minutes

	const own = `{"session_id":"s2","hook_event_name":"PreToolUse","tool_name":"Bash"}`
	_, err := r.HookFrom(t.Context(), r.origin, testTool, strings.NewReader(own))
	must(t, err)
	r.expect("tool.requested", `"s2"`)
	poll.Until(t, "all events to be settled", func() bool { return r.status().Tools[0].Pending == 0 })
	if s := r.status().Tools[0]; !s.Connected || s.Refused == 0 || !strings.Contains(s.LastRefusal, "bob") {
		t.Errorf("status %+v", s)
	}
}

// R1734
func TestAStopKeepsItsReasonWithTheDefaultLevels(t *testing.T) {
	for level, want := range map[string]string{"redacted": `"data":{"by":"control","reason":"enough"}`, "metadata": `"data":{"by":"control"}`} {
		r := newRig(t).withRelay(testToken)
		r.cfg.Capture, r.cfg.AttentionCapture = "metadata", level
		r.start()
		<-r.call(time.Hour, "make")
		cancel := relaytest.Command("control.cancel", "s1")
		cancel.Data = `{"reason":"enough"}`
		r.send(cancel.JSON())
		r.expect("control.accepted", "")
		r.send(`{"type":"subscribe","id":"all","filter":{"type":"run.cancelled"}}`)
		r.expect("subscribed", "")
		go func() {
			_, _ = r.HookFrom(r.Context(), hooks.Origin{MayWait: time.Hour}, testTool, payload("PreToolUse", "make"))
		}()
		r.expect("run.cancelled", want)
	}
}

// R2540
func TestLoweredQuestionIsNotAllowed(t *testing.T) {
	r := newRig(t).withRelay(testToken)
	r.start()
	shown, reply := r.askAbout(t.Context(), "rm -rf data")
	blank, err := aep.Downlevel(nil, []byte(shown), aep.LevelMetadata)
	must(t, err)
	allowAt := func(ceiling string) {
		r.send(strings.Replace(r.allowShown(string(blank)), `"answer":`, `"sluiceceiling":"`+ceiling+`","answer":`, 1))
	}
	allowAt("full")
	r.expect("control.rejected", `"sluicereason":"question-differs"`)
	allowAt("metadata")
	r.expect("control.rejected", `"sluicereason":"text-withheld"`)
	r.send(r.allowShown(shown))
	r.expect("control.accepted", "")
	if got := <-reply; !strings.Contains(got, `"allow"`) {
		t.Errorf("reply %q", got)
	}
}

// Covers R1732 and R4810.
func TestOnlyADenialNeedsNoDigest(t *testing.T) {
	for _, isOptional := range []bool{false, true} {
		r := newRig(t).withRelay(testToken)
		r.cfg.Capture, r.cfg.AttentionCapture = "metadata", "redacted"
		r.cfg.DigestOptional = isOptional
		question, reply := r.start().ask(t.Context())
		respond := func(data string) {
			command := relaytest.Command("control.attention.respond", "s1")
			command.Subject, command.Data = question, data
			r.send(command.JSON())
		}
		respond(`{"answer":{"option":"allow"},"sluicedigests":["forged"]}`)
		r.expect("control.rejected", `"sluicereason":"question-differs"`)
		respond(`{"answer":{"option":"allow"}}`)
		want := `"allow"`
		if !isOptional {
			if got := r.expect("control.rejected", `"sluicereason":"digest-missing"`); !strings.Contains(got, "--digest-optional") {
				t.Errorf("the rejection names no remedy: %s", got)
			}
			respond(`{"answer":{"option":"deny"}}`)
			want = `"deny"`
		}
		r.expect("control.accepted", "")
		if got := <-reply; !strings.Contains(got, want) {
			t.Errorf("the reply is %q, want %s", got, want)
		}
	}
}
