package historyfaults

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/aepclient/publish"
	"github.com/sluice-relay/sluice/internal/client"
)

const (
	token = "secret"
	// sessions is the number of publishers. The odd ones use a WebSocket.
	sessions = 4
	// maxUnacknowledged stops a publisher during an outage.
	maxUnacknowledged = 32
	retryPause        = 100 * time.Millisecond
)

// event identifies an event. Sessions are named by their index.
type event struct {
	Session int   `json:"session,string"`
	Seq     int64 `json:"seq"`
}

// counts has a number of events for each session.
type counts [sessions]atomic.Int64

func (c *counts) load() (n [sessions]int64) {
	for i := range c {
		n[i] = c[i].Load()
	}
	return n
}

func (c *counts) reached(want [sessions]int64) bool {
	for i, n := range want {
		if c[i].Load() < n {
			return false
		}
	}
	return true
}

// load is the clients of a test and what they have seen.
type load struct {
	t       *testing.T
	proxy   string
	ctx     context.Context
	clients sync.WaitGroup

	written, acknowledged counts
	burst, ending         atomic.Bool
	busy                  atomic.Bool // a publisher was told to retry later
	boot                  atomic.Value
	resent                sync.Map // of event: it may be in the log more than once
	commands              sync.Map // of delivered command IDs
	delivered             atomic.Int64
}

func (l *load) connect(address string) *client.Relay {
	relay, err := client.New(address, token)
	if err != nil {
		l.t.Fatal(err)
	}
	l.t.Cleanup(relay.HTTP.CloseIdleConnections)
	return relay
}

// roam calls visit again and again until the load stops. Each visit has a short
// time, and the proxy picks its node.
func (l *load) roam(visit func(context.Context, *client.Relay)) {
	relay := l.connect(l.proxy)
	l.clients.Go(func() {
		for client.Pause(l.ctx, rand.N(2*retryPause)) == nil {
			ctx, cancel := context.WithTimeout(l.ctx, rand.N(3*time.Second))
			visit(ctx, relay)
			cancel()
		}
	})
}

// publish sends a session's events as "sluice emit" does. It never repeats an
// acknowledged event, so one that is lost leaves a gap.
func (l *load) publish(relay *client.Relay, session int) {
	o := publish.Options{
		Linger: time.Millisecond, Strict: true, Settled: l.acknowledged[session].Store,
		Refused: func(r publish.Refusal) { l.t.Errorf("session %d: %+v", session, r) },
		Wait: func(ctx context.Context, failure error) error {
			if client.AskedWait(failure) > 0 {
				l.busy.Store(true)
			}
			for seq := l.acknowledged[session].Load(); seq < l.written[session].Load(); seq++ {
				l.resent.Store(event{session, seq}, true)
			}
			return client.Pause(ctx, retryPause)
		},
	}
	if session%2 == 1 {
		o.Socket = &publish.Socket{Agent: "worker", HelloClaims: 1, OnHello: l.checkBoot}
	}
	r, w := io.Pipe()
	defer r.Close()
	l.clients.Go(func() { w.CloseWithError(l.write(w, session)) })
	if _, err := publish.Run(l.ctx, relay, r, o); err != nil && l.ctx.Err() == nil {
		l.t.Errorf("session %d: %v", session, err)
	}
}

// write makes events slowly, except in the burst around a kill, because every
// restart reads all of them back.
func (l *load) write(w io.Writer, session int) error {
	for !l.ending.Load() {
		pause, skip := 50*time.Millisecond, rand.N(6) > 0
		if l.burst.Load() {
			pause, skip = time.Millisecond, false
		}
		if err := client.Pause(l.ctx, pause); err != nil {
			return err
		}
		if skip || l.written[session].Load()-l.acknowledged[session].Load() >= maxUnacknowledged {
			continue
		}
		seq := l.written[session].Add(1) - 1
		text := envelope("run.step.started", strconv.Itoa(session), seq)
		if _, err := fmt.Fprintf(w, `{%s,"seq":%d,"severity":"notice"}`+"\n", text, seq); err != nil {
			return err
		}
	}
	return nil
}

// envelope returns the members that events and commands share.
func envelope(typ, session string, id int64) string {
	return fmt.Sprintf(`"aep":"0.1","type":%q,"session":%q,"source":"urn:test:%[2]s","id":"%d","agent":"worker","time":%q`,
		typ, session, id, time.Now().UTC().Format(time.RFC3339Nano))
}

func (l *load) checkBoot(id string, _ bool) error {
	if before := l.boot.Swap(id); id == "" || before != nil && before != id {
		l.t.Errorf("the boot ID changed from %v to %q", before, id)
	}
	return nil
}
