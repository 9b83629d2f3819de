package historyfaults

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/aepclient/follow"
	"github.com/sluice-relay/sluice/internal/client"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/process"
	"github.com/sluice-relay/sluice/internal/testrig/roundrobin"
	"github.com/sluice-relay/sluice/internal/testrig/testrelay"
)

func TestMain(m *testing.M) {
	testrelay.Main()
	os.Exit(m.Run())
}

// Two relays share the file, as during an upgrade.
//
// Covers R801, R803, R804, R809.
func TestKillsLoseNothingInSQLite(t *testing.T) {
	t.Parallel()
	b := newBed(t, 2, "SLUICE_HISTORY=256MiB", "SLUICE_DATA="+t.TempDir())
	b.run(testrelay.Kills(t, 4), fault{"a relay", b.killRelay}, fault{"everything", func() {
		b.killRelays()
		b.startRelays()
	}})
}

// fault kills something and starts it again.
type fault struct {
	victim string
	inject func()
}

// bed is relays behind a proxy, and their clients.
type bed struct {
	load
	stop       func()
	settings   []string
	ports      []string
	relays     []*process.Relay
	followers  []*follower
	publishers sync.WaitGroup
}

func newBed(t *testing.T, nodes int, settings ...string) *bed {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	b := &bed{load: load{t: t, ctx: ctx, proxy: ln.Addr().String()}, settings: settings, relays: make([]*process.Relay, nodes)}
	var backends []string
	for i := range nodes {
		b.ports = append(b.ports, testrelay.FixedPort(t))
		backends = append(backends, "127.0.0.1:"+b.ports[i])
	}
	b.clients.Go(func() { _ = roundrobin.Serve(ln, backends) })
	b.stop = func() {
		cancel()
		_ = ln.Close()
		b.publishers.Wait()
		b.clients.Wait()
	}
	return b
}

// startRelays starts the relays that are not running, all at once.
func (b *bed) startRelays() {
	var starts sync.WaitGroup
	for i, port := range b.ports {
		if b.relays[i] != nil {
			continue
		}
		starts.Go(func() {
			p, err := testrelay.Spawn(append([]string{"AEP_PORT=" + port, "AEP_TOKEN=" + token, "AEP_BUFFER=1000000"}, b.settings...)...)
			if err != nil {
				b.t.Error(err)
				return
			}
			b.t.Cleanup(p.Kill)
			b.relays[i] = p
		})
	}
	starts.Wait()
	if b.t.Failed() {
		b.t.FailNow()
	}
}

func (b *bed) killRelay() {
	i := rand.N(len(b.relays))
	b.relays[i].Kill()
	b.burst.Store(false)
	testrelay.CheckLog(b.t, b.relays[i])
	b.relays[i] = nil
	b.startRelays()
}

// killRelays kills all relays and calls each of others at the same moment.
func (b *bed) killRelays(others ...func()) {
	var kills sync.WaitGroup
	for _, kill := range others {
		kills.Go(kill)
	}
	for _, p := range b.relays {
		kills.Go(p.Kill)
	}
	kills.Wait()
	b.burst.Store(false)
	for _, p := range b.relays {
		testrelay.CheckLog(b.t, p)
	}
	clear(b.relays)
}

func (b *bed) newFollower(name string) *follower {
	f := &follower{load: &b.load, name: name}
	b.followers = append(b.followers, f)
	return f
}

func (b *bed) startClients() {
	for session := range sessions {
		relay := b.connect(b.proxy)
		b.publishers.Go(func() { b.publish(relay, session) })
	}
	for i := range 2 {
		b.roam(b.newFollower(fmt.Sprint("SSE follower ", i)).overSSE)
		b.roam(b.newFollower(fmt.Sprint("WebSocket follower ", i)).overSocket)
		f, state := b.newFollower(fmt.Sprint("tail ", i)), filepath.Join(b.t.TempDir(), "state")
		b.roam(func(ctx context.Context, relay *client.Relay) {
			f.tail(ctx, follow.Options{Relay: relay, Socket: i == 1, All: true, State: state})
		})
		b.roam(b.claim)
		b.roam(command)
	}
}

// awaitProgress waits until n new events of each publisher are acknowledged.
func (b *bed) awaitProgress(n int64) {
	want := b.written.load()
	for i := range want {
		want[i] += n
	}
	poll.Until(b.t, "acknowledgements", func() bool { return b.t.Failed() || b.acknowledged.reached(want) })
	if b.t.Failed() {
		b.t.FailNow()
	}
}

func (b *bed) awaitCommand() {
	before := b.delivered.Load()
	poll.Until(b.t, "a delivered command", func() bool { return b.delivered.Load() > before })
}

func (b *bed) awaitFollowers() {
	want := b.acknowledged.load()
	for _, f := range b.followers {
		poll.Until(b.t, f.name+" catching up", func() bool { return f.next.reached(want) })
	}
}

// run injects the faults in turn and checks the package's invariants.
func (b *bed) run(kills int, cycle ...fault) {
	defer b.stop()
	b.startRelays()
	defer b.showLogs()
	b.startClients()
	b.awaitProgress(1)
	b.awaitFollowers()
	b.burst.Store(true)
	for i := range kills {
		b.awaitProgress(1 + rand.Int64N(10))
		f, start := cycle[i%len(cycle)], time.Now()
		f.inject()
		b.burst.Store(true)
		b.awaitProgress(1)
		b.t.Logf("kill %d, %s: recovered after %v", i+1, f.victim, time.Since(start).Round(time.Millisecond))
	}
	b.burst.Store(false)
	b.awaitCommand()
	b.awaitFollowers()
	b.burst.Store(true)
	b.awaitProgress(20)
	b.ending.Store(true)
	b.publishers.Wait()
	b.awaitFollowers()
	b.checkReplays()
	b.stop()
	b.t.Logf("%d kills; events acknowledged: %v; comparisons of order: %d; commands delivered: %d",
		kills, b.acknowledged.load(), b.checkOrder(b.followers), b.delivered.Load())
}

// checkReplays checks that a new consumer gets every event from each node.
func (b *bed) checkReplays() {
	for _, p := range b.relays {
		f := &follower{load: &b.load, name: "replay from " + p.Addr}
		f.tail(b.ctx, follow.Options{Relay: b.connect(p.Addr), Once: true})
		if got, want := f.next.load(), b.acknowledged.load(); got != want {
			b.t.Errorf("%s has %v events, want %v", f.name, got, want)
		}
		testrelay.CheckLog(b.t, p)
	}
}

func (b *bed) showLogs() {
	if !b.t.Failed() {
		return
	}
	b.t.Logf("written %v, acknowledged %v", b.written.load(), b.acknowledged.load())
	for _, p := range b.relays {
		if p != nil {
			b.t.Logf("log of %s:\n%s", p.Addr, p.Tail())
		}
	}
}
