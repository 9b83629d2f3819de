//go:build linux

package adapter

import (
	"context"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/test/relaytest"
)

func TestQuestionIsAnsweredOnce(t *testing.T) {
	r, log := newRig(t).withRelay(testToken), new(relaytest.LogBuffer)
	r.cfg.Log = slog.New(slog.NewTextHandler(log, nil))
	question, reply := r.start().ask(t.Context())
	r.send(answer(question, "perhaps"))
	r.expect("control.rejected", "invalid")

	command := answer(question, "allow")
	r.send(command)
	accepted := r.expect("control.accepted", "")
	r.expect("attention.answered", question)
	r.expect("attention.resolved", `"answered"`)
	if got := <-reply; !strings.Contains(got, `"allow"`) {
		t.Errorf("reply %q", got)
	}

	r.send(command)
	r.expect("control.accepted", accepted)
	r.send(answer(question, "deny"))
	r.expect("control.rejected", "invalid")
	if !strings.Contains(log.String(), "no open question") {
		t.Errorf("the log does not say why: %s", log)
	}
}

func TestQuestionIsAnsweredUnderAMinimumDelay(t *testing.T) {
	r := newRig(t).withRelay(testToken, "SLUICE_MIN_DELAY=10s")
	question, reply := r.start().ask(t.Context())
	r.send(answer(question, "allow"))
	r.expect("control.accepted", "")
	if got := <-reply; !strings.Contains(got, `"allow"`) {
		t.Errorf("reply %q", got)
	}
}

func wantNoDecision(t *testing.T, reply <-chan string) {
	t.Helper()
	if got := <-reply; got != "" {
		t.Errorf("reply %q, want none", got)
	}
}

func TestQuestionTimesOutAndRejectsALateAnswer(t *testing.T) {
	r := newRig(t).withRelay(testToken)
	r.cfg.QuestionTimeout = Duration(time.Millisecond)
	question, reply := r.start().ask(t.Context())
	wantNoDecision(t, reply)
	r.expectAskedAgain(question)
	r.send(answer(question, "allow"))
	r.expect("control.rejected", "invalid")
}

func TestHangingUpDismissesTheQuestion(t *testing.T) {
	r := newRig(t).withRelay(testToken).start()
	ctx, hangUp := context.WithCancel(t.Context())
	r.ask(ctx)
	hangUp()
	r.expect("attention.resolved", "dismissed")
}

func TestQuestionReturnsToTheTool(t *testing.T) {
	r := newRig(t).withRelay(testToken).start()
	question, reply := r.ask(t.Context())
	must(t, Stop(r.Context(), r.cfg.Dir))
	wantNoDecision(t, reply)
	r.expectAskedAgain(question)
}

func TestEndOfTheSessionDismissesTheQuestion(t *testing.T) {
	r := newRig(t).withRelay(testToken).start()
	_, reply := r.ask(t.Context())
	r.hook("SessionEnd", "")
	wantNoDecision(t, reply)
	r.expect("attention.resolved", "dismissed")
}

// R1450
func TestLongOutageEndsTheWait(t *testing.T) {
	shorten(t, &outageCheck)
	r := newRig(t).withRelay(testToken).start()
	_, reply := r.ask(t.Context())
	must(t, r.operator.Close())
	r.stopRelay()
	wantNoDecision(t, reply)
}

func TestQuestionIsNotHeldWithoutAToken(t *testing.T) {
	for token, warning := range map[string]string{"": "adapter has no token", testToken: "relay has no token"} {
		r := newRig(t).withRelay("")
		r.cfg.Token = token
		r.start().hook("PermissionRequest", "make")
		r.expect("attention.requested", `["oob"]`)
		if got := r.status().Warnings; len(got) != 1 || !strings.Contains(got[0], warning) {
			t.Errorf("warnings %q, want %q", got, warning)
		}
	}
}

// R1450
func TestQuestionIsNotHeldWhileTheRelayIsDown(t *testing.T) {
	r := newRig(t).start()
	r.hook("PermissionRequest", "make")
	r.stop()
	r.withRelay(testToken).start().expect("attention.requested", `["oob"]`)
}

func TestAckCacheForgetsTheOldest(t *testing.T) {
	var acks ackCache
	for i := range maxAcks + 1 {
		acks.add(ack{command: [32]byte{byte(i), byte(i >> 8)}})
	}
	if acks.find([32]byte{0}) != nil || acks.find([32]byte{1}) == nil {
		t.Errorf("%d acknowledgements, starting with %v", len(acks), acks[0].command)
	}
}
