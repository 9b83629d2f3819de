package hub_test

import (
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/aep/history/historytest"
	"github.com/sluice-relay/sluice/internal/testrig/aeptest"
)

// Covers R643, R644.
func TestPublishingStaysWithinTheFilter(t *testing.T) {
	r := aeptest.NewRightsRig(t)
	aeptest.WantInOrder(t, r.AnswerToPost("bob", aeptest.StartOf("bob", "b")), " 202 ")
	wall, ann := r.JoinAs("wall", `{"type":"subscribe"}`), r.JoinAs("ann")
	for _, ev := range []string{aeptest.StartOf("bob", "new"), aeptest.SentBy("ann", "b", "control.accepted")} {
		aeptest.WantInOrder(t, r.AnswerToPost("ann", aeptest.StartOf("ann", "a"), ev), " 403 ", `"unauthorized","line":1`)
		aeptest.WantInOrder(t, ann.Answers(ev, `{"type":"ping"}`), `"unauthorized","cause"`, "pong")
	}
	aeptest.WantInOrder(t, r.AnswerToPost("bob", aeptest.StartOf("ann", "new")), " 403 ")
	aeptest.WantInOrder(t, r.AnswerToPost("ann", aeptest.PauseOf("ann", "a")), " 403 ", "control-requires-duplex")
	wall.WantFrames("refused events")
	aeptest.WantInOrder(t, wall.Answers(`{"type":"roster"}`), `"entries":[]`)
	aeptest.WantInOrder(t, r.AnswerToPost("red", aeptest.StartOf("ann", "b")), " 202 ")
}

// Covers R645.
func TestHelloClaimsStayWithinTheGrant(t *testing.T) {
	r := aeptest.NewRightsRig(t)
	r.AnswerToPost("bob", aeptest.StartOf("bob", "b"))
	for name, session := range map[string]string{"wall": "new", "ann": "b", "bob": "new"} {
		aeptest.WantInOrder(t, r.SocketWith("t-"+name).Answers(aeptest.HelloClaiming("ann", session)), "hello", "may not claim 1")
	}
	ann := r.SocketWith("t-ann", aeptest.HelloClaiming("ann", "early"))
	ann.Frames()
	r.JoinAs("ann", aeptest.PauseOf("me", "early"))
	ann.WantFrames("claim without events", aeptest.PauseOf("me", "early"))
	aeptest.WantInOrder(t, r.AnswerToPost("bob", aeptest.StartOf("bob", "early")), " 403 ")

	owner := r.JoinAs("blue", aeptest.StartOf("bob", "early"))
	r.JoinAs("blue", aeptest.PauseOf("me", "early"))
	owner.WantFrames("the owner, despite an earlier claim", aeptest.PauseOf("me", "early"))
}

// Covers R646, R647.
func TestCommandsAreJudgedByTheirTarget(t *testing.T) {
	r := aeptest.NewRightsRig(t)
	bob := r.JoinAs("bob", aeptest.StartOf("bob", "b"))
	wall, command := r.JoinAs("wall", `{"type":"subscribe"}`), aeptest.PauseOf("ann", "b")
	for _, name := range []string{"ann", "red"} {
		w := r.JoinAs(name)
		aeptest.WantInOrder(t, w.Answers(command, aeptest.PauseOf("ann", "unknown")), "no connection claims", "no connection claims")
	}
	aeptest.WantInOrder(t, r.JoinAs("pauser").Answers(aeptest.SentBy("bob", "b", "control.resume")), `"unauthorized"`)
	for _, name := range []string{"bob", "pauser", "plain"} {
		r.JoinAs(name, command)
		bob.WantFrames("command of "+name, command)
		wall.WantFrames("audit copy of "+name, command)
	}
	red := r.JoinAs("red", aeptest.StartOf("bob", "b"))
	r.JoinAs("blue", command)
	bob.WantFrames("same name in another fleet", command)
	red.WantFrames("the other fleet")
	aeptest.WantInOrder(t, r.JoinAs("plain").Answers(command), `"ambiguous"`)
	bob.Reset()
	aeptest.WantInOrder(t, r.JoinAs("plain").Answers(command), `"ambiguous"`, "fleet")
}

const annOnline = `{"aep":"0.1","id":"up","type":"agent.online","time":"2026-01-01T00:00:00Z","source":"aep://ann","agent":"ann"}`

// Covers R643.
func TestSourceCannotNameAnotherAgent(t *testing.T) {
	r := aeptest.NewRightsRig(t)
	for _, ev := range []string{aeptest.StartOf("ann", "a"), annOnline, aeptest.SentBy("ann", "a", "control.accepted")} {
		forged := strings.Replace(ev, "aep://ann", "aep://host/agent/bob", 1)
		aeptest.WantInOrder(t, r.AnswerToPost("ann", forged), " 403 ", "source")
		aeptest.WantInOrder(t, r.JoinAs("ann").Answers(forged), `"unauthorized"`, "source")
		aeptest.WantInOrder(t, r.AnswerToPost("ann", strings.Replace(forged, "bob", "ann", 1)), " 202 ")
		aeptest.WantInOrder(t, r.AnswerToPost("plain", forged), " 202 ")
	}
}

// Covers R644.
func TestASessionHasAnOwnerWhileItsFirstEventWaits(t *testing.T) {
	aeptest.WithHistory(t, func(t *testing.T, r *aeptest.Rig, log *historytest.Memory) {
		release := log.Hold()
		first := r.StartPost("ann", aeptest.StartOf("ann", "s"))
		r.StartPost("bob", aeptest.StartOf("bob", "s")).WantSoon("HTTP/1.1 403")
		release()
		first.WantSoon("HTTP/1.1 202")
		r.Hub.Find("blue").Buffers.Delete("s") // which leaves only an event that is held
		if r.Hub.Find("blue").FirstEvent("s") != nil {
			t.Error("the stored event is still held")
		}
	})
}
