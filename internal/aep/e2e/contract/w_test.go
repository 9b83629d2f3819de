package contract

import (
	"fmt"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/fixture"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// Where each row of section 18 of the contract is tested.
//
//	W1   TestStrangeTargets, TestSmugglingIsRefused
//	W2   TestFrameRules
//	W3   TestBeforeHello, TestAfterHello
//	W4   TestBadFrom
//	W5   TestPayloadsAreReducedUnderACeiling, TestOptionsOfNull
//	W6   TestWhatDeclaresAcceptedCommands
//	W7   TestStalledStream
//	W8   TestPublishedDownlevel, TestCaptureLevelsAreLoweredToTheCeiling
//	W9   TestCeilingIsOneOfFourNames
//	W10  TestPayloadsAreReducedUnderACeiling, TestNoPayloadSurvivesByShape
//	W11  TestForgedLines
//	W12  TestCompleteReplay
//	W13  TestWhenAReplayIsExhausted
//	W14  TestWhenAReplayIsExhausted, TestDroppedSessions
//	W15  TestAllOrNothing
//	W16  TestCharacterAcrossReads, TestFirstFailedCheckAnswersAPost
//	W17  TestEventsGoOutAsTheyCameIn, TestGoldenEventsPassUnchanged
//	W18  TestStreamOpensAtOnce
//	W19  TestStalledTarget
//	W20  TestFirstFailedCheckAnswersAPost, TestCommandsByPost
//	W21  TestReplacedSubscriptionSendsNothingMore, TestWhatNamesASubscription, TestGaugesFall
//	W22  TestLastEventID
//	W23  TestStalledSocket, TestShutdownFlushesAndClosesSockets
//	W24  TestHelloTimeout, TestRelayPing, TestNeverReads
//	W25  TestEnvelopeVerdicts, TestPublishedVerdicts
//	W26  TestBodyLimit, TestMessageLimitIsExact, TestPreHelloLimit
//	W27  TestBufferBytes
//	W28  TestDescendingBatch (costs; the rest are benchmarks of the engine)
//	W29  TestRunAnnouncesItselfAndEndsRegularly (and package config for the variables)
//	W30  TestUpgradeElsewhere, TestBadHandshakesAreRefusedInOrder
//	W31  TestHeadSize, TestFullFromFitsInAQuery
//	W32  TestWebPageGuards, TestRunAnnouncesItselfAndEndsRegularly
//	W33  TestNoSecretInTheLog (and the end of every test with a token)
//	W34  package auth: it cannot be seen from outside
//	W35  TestClaimBound, TestHelloLimits, TestRosterBound
//	W36  TestReplayStartsFromTheGivenPositions
//	W37  TestVersionAndType
//	W38  TestStubbornPeers

// TestOptionsOfNull: odd payloads reach subscribers under a ceiling and those
// without, and the post is a 202. Covers W5 and R253.
func TestOptionsOfNull(t *testing.T) {
	t.Parallel()
	f := fixture.Start(t, nil)
	low, plain := f.Stream(t, "capture=metadata", relaytest.StreamOptions{}), f.Stream(t, "", relaytest.StreamOptions{})
	for i, data := range []string{`{"options":[null]}`, `{"options":null}`, `{"fields":[null,{"choices":[null]}]}`, `{"options":[[]],"fields":{}}`} {
		e := relaytest.Event{Type: "attention.requested", Session: "s", Seq: uint64(i), Capture: "full", Data: data}.JSON()
		f.Post(t, e)
		if got := plain.Event().Data; got != e {
			t.Errorf("got %s, want %s", got, e)
		}
		if got := low.Event().Data; !strings.Contains(got, `"metadata"`) {
			t.Errorf("under a ceiling: %s", got)
		}
	}
}

// TestCommandsByPost: refused whole, routed to nobody, shown to nobody.
// Covers W20.
func TestCommandsByPost(t *testing.T) {
	t.Parallel()
	for _, f := range []*fixture.Relay{fixture.Start(t, nil), fixture.StartWithToken(t, nil)} {
		target := openTarget(t, f, "s", `{}`)
		target.Subscribe(`{"type":"subscribe","id":"q"}`)
		for _, typ := range []string{"control.cancel", "control.pause", "control.resume", "control.attention.respond", "x.acme.control.zap"} {
			body := relaytest.NDJSON(relaytest.Event{Session: "s", Seq: 9}.JSON(), relaytest.Command(typ, "s").JSON())
			postCase{name: typ, body: body, status: 403, answer: duplexOnly(1)}.run(t, f)
		}
		fixture.WantTexts(t, "target and watcher", target.Barrier(), nil)
	}
}

// TestNoSecretInTheLog sends the token wherever a client can put it. The
// fixture reads the log when the test ends. Covers W33.
func TestNoSecretInTheLog(t *testing.T) {
	t.Parallel()
	f := fixture.StartWithToken(t, map[string]string{"AEP_MAX_BODY": "1000"})
	q := "access_token=" + fixture.Token
	for _, request := range []string{
		f.Request("GET", "/healthz?"+q), f.Request("GET", "/connections?"+q), f.Request("GET", "/nope?"+q), f.Request("GET", "/"+fixture.Token),
		f.Request("GET", "/connections?"+q+"x"), f.Request("GET", "/stream?live=0&"+q), f.Request("GET", "/stream?filter=x&"+q),
		f.Request("GET", "/events?"+q, "Host: "+fixture.Token), f.Request("GET", "/events?"+q+" x"), f.Request("GET", "/events?"+q, "X Y: "+fixture.Token),
		f.Request("GET", "/events?"+q+strings.Repeat("x", 200_000)), f.Request("GET", "/events", "Authorization: Bearer "+fixture.Token+"\x00"),
		f.Request("POST", "/events?"+q, "AEP-Version: "+fixture.Token, "Content-Length: 0"),
		f.Request("POST", "/events?"+q, "AEP-Version: 0.1", "Content-Type: "+fixture.Token, "Content-Length: 0"),
		f.Request("POST", "/events?"+q, "AEP-Version: 0.1", "Content-Type: "+fixture.JSON, fmt.Sprintf("Content-Length: %d", len(fixture.Token))) + fixture.Token,
		f.Request("POST", "/events?"+q, "Transfer-Encoding: "+fixture.Token), "GET /events?" + q + " HTTP/9\r\n\r\n", fixture.Token + " / HTTP/1.1\r\n\r\n",
		f.Request("GET", "/socket?"+q), f.Request("GET", "/socket?"+q, "Upgrade: websocket", "Connection: Upgrade", "Sec-WebSocket-Key: "+fixture.Token),
	} {
		r, err := relaytest.Do(f.Addr, "GET", request, poll.Patience)
		if err != nil {
			t.Errorf("%.60q: %v", request, err)
			continue
		}
		if strings.Contains(r.Head+string(r.Body), "SECRET123") {
			t.Errorf("R15: %.60q: the answer shows the token: %s%s", request, r.Head, r.Body)
		}
	}
	w, err := relaytest.DialWS(f.Addr, "/socket?"+q, relaytest.WSOptions{})
	if err != nil {
		t.Fatal(err)
	}
	_ = w.SendText(fixture.Token)
	_ = w.SendText(`{"type":"` + fixture.Token + `"}`)
	if m, err := w.Next(poll.Patience); err != nil || strings.Contains(string(m.Data), "SECRET123") {
		t.Errorf("bad-json answer %q, %v", m.Data, err)
	}
	_, _ = w.Drain(poll.Patience)
	_ = w.Close()
}
