package aepserver_test

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/auth"
	"github.com/sluice-relay/sluice/internal/lib/limit"
	"github.com/sluice-relay/sluice/internal/testrig/aeptest"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// withEachRate runs a test under each limit that sockets and requests share. Each allows
// the token blue about ten small events a second.
func withEachRate(t *testing.T, test func(*testing.T, *aeptest.Rig)) {
	for name, c := range map[string]struct {
		fleet   auth.FleetLimits
		grant   float64
		address int
	}{
		"fleet's events": {fleet: auth.FleetLimits{EventsPerSecond: 10}},
		"fleet's bytes":  {fleet: auth.FleetLimits{BytesPerSecond: 10 * int64(len(aeptest.Notice(100, 0)))}},
		"grant":          {grant: 10},
		"address":        {address: 10},
		"all":            {auth.FleetLimits{EventsPerSecond: 10, BytesPerSecond: 10 * int64(len(aeptest.Notice(100, 0)))}, 10, 10},
	} {
		t.Run(name, func(t *testing.T) {
			r := aeptest.NewRightsRig(t)
			r.Config.Rate = limit.NewRate(c.address, 2*c.address, r.Clock.Now())
			access := &auth.Access{FleetDefaults: c.fleet}
			spec := auth.GrantSpec{Name: "blue", Fleet: "blue", May: []string{"publish"}, EventsPerSecond: c.grant}
			if err := access.Add("t-blue", spec); err != nil {
				t.Fatal(err)
			}
			aeptest.LoadObservers(t, r.Config.Auth, access)
			test(t, r)
		})
	}
}

func notices(from, n int) (events []string) {
	for i := range n {
		events = append(events, aeptest.Notice(from+i, 0))
	}
	return events
}

func joinFromAddress(r *aeptest.Rig) *aeptest.Wire {
	w := r.DialFromAddress()
	w.Send(relaytest.HandshakeRequest("x", "/socket?access_token=t-blue", relaytest.WSOptions{}))
	w.Text()
	w.Answers(aeptest.HelloText)
	return w
}

// postFromAddress returns the Retry-After of a 429, or 0 for a 202.
func postFromAddress(r *aeptest.Rig, events ...string) time.Duration {
	r.T.Helper()
	w, body := r.DialFromAddress(), relaytest.NDJSON(events...)
	w.Send(aeptest.PostHead(fmt.Sprintf("Authorization: Bearer t-blue\r\nContent-Length: %d", len(body))) + body)
	answer := w.Text()
	if strings.Contains(answer, " 202 ") {
		return 0
	}
	_, rest, _ := strings.Cut(answer, "Retry-After: ")
	value, _, _ := strings.Cut(rest, "\r")
	seconds, _ := strconv.Atoi(value)
	if seconds == 0 || !strings.Contains(answer, " 429 ") {
		r.T.Fatalf("got %q", answer)
	}
	return time.Duration(seconds) * time.Second
}

// Covers R3950 and R3951.
func TestARequestPassesBesideASocketWithABacklog(t *testing.T) {
	withEachRate(t, func(t *testing.T, r *aeptest.Rig) {
		w := joinFromAddress(r)
		w.Say(append(notices(100, 100), `{"type":"ping","t":1}`)...)
		batch := notices(500, 30)
		refusals := 0
		for wait := postFromAddress(r, batch...); wait > 0; wait = postFromAddress(r, batch...) {
			refusals++
			if refusals > 2 {
				t.Fatal("refused three times")
			}
			r.Pass(wait)
		}
		if refusals == 0 {
			t.Error("the rate refused nothing")
		}
		w.WantFrames("while the backlog lasts")
		r.Pass(12 * time.Second)
		w.WantFrames("after the backlog", `{"type":"pong","t":1}`)
	})
}

// Covers R3955.
func TestQuestionsAndAcknowledgementsPassADebt(t *testing.T) {
	question := func(seq int, prompt string) string {
		data := `{"kind":"permission","prompt":"` + prompt + `"}`
		return relaytest.Event{ID: "q" + strconv.Itoa(seq), Session: "q", Seq: uint64(seq), Type: "attention.requested", Data: data}.JSON()
	}
	withEachRate(t, func(t *testing.T, r *aeptest.Rig) {
		if postFromAddress(r, notices(100, 500)...) != 0 {
			t.Fatal("a full allowance refused a batch")
		}
		if postFromAddress(r, question(1, "Deploy?")) != 0 {
			t.Error("a question waits")
		}
		if postFromAddress(r, question(2, "Deploy?"), aeptest.Notice(1, 0)) == 0 {
			t.Error("a question took another event along")
		}
		if strings.HasSuffix(t.Name(), "bytes") && postFromAddress(r, question(3, strings.Repeat("?", 64<<10))) == 0 {
			t.Error("a question larger than the allowance passed")
		}
		w := joinFromAddress(r)
		w.Say(question(4, "Deploy?"), aeptest.SentBy("ann", "q", "control.accepted"), `{"type":"ping","t":1}`)
		w.WantFrames("a question and an acknowledgement", `{"type":"pong","t":1}`)

		w.Say(aeptest.Notice(2, 0), question(5, "Deploy?"))
		r.Pass(time.Second)
		if got, _ := r.Config.Auth.CountsOfFleet("blue"); got.Events != 503 {
			t.Errorf("%d events, want 503: the last question waits behind its socket's event", got.Events)
		}
	})
}
