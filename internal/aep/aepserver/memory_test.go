package aepserver_test

import (
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/aep/history/historytest"
	"github.com/sluice-relay/sluice/internal/aep/hub"
	"github.com/sluice-relay/sluice/internal/testrig/aeptest"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// stalledInputs each leave some kilobytes of the fleet red unfinished.
var stalledInputs = map[string]func(*aeptest.Rig){
	"body": func(r *aeptest.Rig) {
		r.Dial().Send(aeptest.PostHead("Authorization: Bearer t-red\r\nContent-Length: 90000") + strings.Repeat(" ", 50_000))
	},
	"export": func(r *aeptest.Rig) {
		r.Dial().Send("POST /v1/logs HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer t-red\r\nContent-Type: application/json\r\n" +
			"Content-Length: 90000\r\n\r\n" + strings.Repeat(" ", 50_000))
	},
	"message": func(r *aeptest.Rig) {
		r.JoinAs("red").Send(aeptest.ClientFrame(relaytest.OpText, strings.Repeat(" ", 90_000))[:50_000])
	},
	"input behind a stream": func(r *aeptest.Rig) {
		r.AnswerToPost("red", aeptest.Notice(0, 1000))
		w := r.Dial()
		w.Stall()
		w.Send("GET /stream?live=0&from=all&access_token=t-red HTTP/1.1\r\nHost: x\r\n\r\n")
		w.Send(aeptest.PostHead("Content-Length: 90000") + strings.Repeat(" ", 50_000))
	},
}

// Covers R1831.
func TestUnfinishedInputLeavesRoomForOtherFleets(t *testing.T) {
	const budget = 1_000_000
	for name, stall := range stalledInputs {
		t.Run(name, func(t *testing.T) {
			r := aeptest.NewFleetsRig(t, budget, "red", "blue")
			for range 25 {
				stall(r)
			}
			if held := r.Budget.Account("red").HeldBytes(); held < budget/2 || held > budget*6/10 || held != r.Budget.UsedBytes() {
				t.Errorf("red holds %d of the %d bytes in use, want all, and half of the budget", held, r.Budget.UsedBytes())
			}
			aeptest.WantInOrder(t, r.AnswerToPost("blue", aeptest.Notice(1, 100_000)), "HTTP/1.1 202 ")
			aeptest.WantInOrder(t, r.AnswerToPost("red", aeptest.Notice(1, 100)), "HTTP/1.1 503 ", "Retry-After: 1", "a fleet's share of 1000000 bytes")
			r.WantHeld("red", hub.HeldForBodies)
			r.Finish()
			if held := r.Budget.Account("red").HeldBytes(); held != 0 {
				t.Errorf("red still holds %d bytes", held)
			}
		})
	}
}

// Covers R1831.
func TestTheOnlyFleetHasTheWholeBudget(t *testing.T) {
	r := aeptest.NewFleetsRig(t, 1_000_000, "red")
	for range 19 {
		stalledInputs["body"](r)
	}
	aeptest.WantInOrder(t, r.AnswerToPost("red", aeptest.Notice(1, 100)), "HTTP/1.1 202 ")
	if held := r.Budget.UsedBytes(); held != 19*50_000 {
		t.Errorf("%d bytes are held, want all 19 bodies", held)
	}
}

// Covers R1832.
func TestEventsCountUntilTheyAreStored(t *testing.T) {
	aeptest.WithHistory(t, func(t *testing.T, r *aeptest.Rig, log *historytest.Memory) {
		socket, release := r.JoinAs("blue"), log.Hold()
		socket.Say(aeptest.Notice(1, 100_000))
		post := r.StartPost("blue", aeptest.Notice(2, 100_000))
		socket.Reset()
		post.Reset()
		r.Settle()
		if n := r.Budget.Account("blue").HeldBytes(); n < 200_000 {
			t.Errorf("the events of clients that have left count %d bytes", n)
		}
		release()
		r.Settle() // finish wants everything given back
	})
}
