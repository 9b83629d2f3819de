package nodeload

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/sluice-relay/sluice/engine/fanout"
	"github.com/sluice-relay/sluice/engine/loop"
	"github.com/sluice-relay/sluice/engine/netloop"
	"github.com/sluice-relay/sluice/engine/serve"
	"github.com/sluice-relay/sluice/engine/session"
	"github.com/sluice-relay/sluice/engine/simloop"
	"github.com/sluice-relay/sluice/engine/stream"
	"github.com/sluice-relay/sluice/internal/admin"
	"github.com/sluice-relay/sluice/internal/admin/monitor"
	"github.com/sluice-relay/sluice/internal/auth"
	"github.com/sluice-relay/sluice/internal/lib/watch"
	"github.com/sluice-relay/sluice/internal/relay/config"
	"github.com/sluice-relay/sluice/internal/surface"
	"github.com/sluice-relay/sluice/internal/surface/report"
)

// The names of the grants are also their tokens.
const (
	publisherToken = "publisher"
	staffGrant     = "staff"
	guestGrant     = "guest" // the one that a reload revokes
)

// node is a relay with default settings on one simulated loop, wired as package
// relay does it.
type node struct {
	*reactor
	auth    *auth.Auth
	worker  *serve.Worker
	aep     surface.Surface
	source  report.Source
	monitor *monitor.Monitor
}

func newNode(ctx context.Context) (*node, error) {
	cfg, err := config.FromMap(nil)
	if err != nil {
		return nil, err
	}
	n, log := &node{reactor: newReactor(ctx), auth: auth.New()}, slog.New(slog.DiscardHandler)
	if err := n.loadAccess(staffGrant, guestGrant); err != nil {
		return nil, err
	}
	events, budget := stream.NewLog(1<<16, surface.WindowBytes), serve.NewBudget(512<<20)
	buffers := session.New(session.Config{EventsPerSession: cfg.BufferEvents, Sessions: cfg.MaxSessions, Bytes: cfg.BufferBytes, Gradual: true}, events)
	set := fanout.NewSet(n.loop.Loop, events, buffers, fanout.Limits{StallAfter: surface.StallAfter})
	n.worker = serve.NewWorker(serve.Config{Handler: n, Budget: budget, IdleTimeout: cfg.IdleTimeout, Compress: cfg.Compress}, n.loop.Loop, set)
	host := &surface.Host{Log: log, Started: n.clock.Now(), Workers: []*serve.Worker{n.worker}, Events: events, Buffers: buffers, Auth: n.auth}
	for _, m := range cfg.Modules {
		if m.Name() == "aep" {
			n.aep, _, err = m.Open(host)
		}
	}
	// The monitor reads a server's limits and counters. This one never listens.
	server, unusable := netloop.New(netloop.Config{Addrs: []string{"127.0.0.1:0"}, Loops: 1, Log: log}, loop.SystemClock{},
		func(*loop.Loop, loop.Transport) loop.Handler { return nil })
	if err := errors.Join(err, unusable); err != nil {
		return nil, err
	}
	n.source = n.aep.Report()
	n.monitor = monitor.New(monitor.Config{
		Host: host, Relay: listening{}, Server: server, Input: budget, Sources: []report.Source{n.source}, Files: &watch.Watcher{},
		Responses: func() map[admin.Response]int64 { return nil }, Listeners: func() admin.Listeners { return admin.Listeners{} },
		Drain: func() admin.Drain { return admin.Drain{} }, MemoryUse: func() admin.Memory { return admin.Memory{} },
		Storage: func() admin.Storage { return admin.Storage{} },
	})
	return n, nil
}

// listening implements monitor.Relay.
type listening struct{}

func (listening) Ready() error     { return nil }
func (listening) Listening() bool  { return true }
func (listening) Draining() bool   { return false }
func (listening) BoardURL() string { return "" }

// Serve implements serve.Handler.
func (n *node) Serve(x *serve.Exchange) {
	if x.Head.IsWebSocketUpgrade() {
		x.Pace(n.aep)
	} else {
		n.aep.Serve(x)
	}
}

// loadAccess replaces the grants.
func (n *node) loadAccess(grants ...string) error {
	access := &auth.Access{}
	for _, name := range grants {
		if err := access.Add(name, auth.GrantSpec{Name: name, Fleet: auth.DefaultFleet, May: []string{"observe"}}); err != nil {
			return err
		}
	}
	_, err := n.auth.Load([]string{publisherToken}, access)
	return err
}

// pass lets d go by, with the operator's sample once a second.
func (n *node) pass(d time.Duration) {
	for end := n.clock.Now().Add(d); n.clock.Now().Before(end) && n.ctx.Err() == nil; {
		_ = n.loop.Post(func() { n.source.Load(n.worker) }) // the mailbox is empty
		for next := n.clock.Now().Add(min(time.Second, end.Sub(n.clock.Now()))); n.clock.Now().Before(next); {
			if !n.step() {
				n.clock.Advance(loop.TimerTick)
			}
		}
	}
}

// scrape takes the snapshot behind /metrics.
func (n *node) scrape() error {
	return n.beside(func() error {
		_, err := n.monitor.Snapshot(n.ctx)
		return err
	})
}

// listSlowest fills the table of the operator's page that looks at all consumers.
func (n *node) listSlowest() error {
	return n.beside(func() error {
		tables, err := n.monitor.Tables()
		if err != nil {
			return err
		}
		table := tables[0].Head
		if err := tables[0].Fill(n.ctx, &table, ""); err != nil || len(table.Rows) > 0 {
			return err
		}
		return errors.New("the table of consumers is empty: " + table.Note)
	})
}

// socketEvents passes a socket's events to the handler that is made after it.
type socketEvents struct{ loop.Handler }

// newSocket returns a socket whose kernel takes everything.
func (n *node) newSocket(events *socketEvents) *simloop.Socket {
	return n.loop.NewSocket(simloop.Unlimited, events)
}
