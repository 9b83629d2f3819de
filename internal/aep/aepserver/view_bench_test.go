package aepserver_test

import (
	"fmt"
	"log/slog"
	"slices"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/engine/fanout"
	"github.com/sluice-relay/sluice/engine/serve"
	"github.com/sluice-relay/sluice/engine/session"
	"github.com/sluice-relay/sluice/engine/simloop"
	"github.com/sluice-relay/sluice/engine/stream"
	"github.com/sluice-relay/sluice/internal/aep/aepserver"
	"github.com/sluice-relay/sluice/internal/aep/hub"
	"github.com/sluice-relay/sluice/internal/auth"
	"github.com/sluice-relay/sluice/internal/surface"
	"github.com/sluice-relay/sluice/internal/testrig/aeptest"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

const benchConsumers, benchGrants = 10_000, 100

// audience is a surface with consumers on simulated sockets.
type audience struct {
	surface *aepserver.Surface
	loop    *simloop.Loop
	worker  *serve.Worker
	seq     uint64
}

func newAudience(b *testing.B, specs ...auth.GrantSpec) *audience {
	a := &audience{loop: simloop.NewLoop(0, simloop.NewClock())}
	events, tokens := stream.NewLog(1<<12, 64<<20), auth.New()
	aeptest.LoadObservers(b, tokens, &auth.Access{}, specs...)
	buffers := session.New(session.Config{EventsPerSession: 10, Sessions: benchGrants}, events)
	a.surface = aepserver.New(aepserver.Config{Config: hub.Config{Auth: tokens, Log: slog.New(slog.DiscardHandler), Events: events, Buffers: buffers}})
	set := fanout.NewSet(a.loop.Loop, events, buffers, fanout.Limits{StallAfter: surface.StallAfter})
	a.worker = serve.NewWorker(serve.Config{Handler: a.surface, Budget: serve.NewBudget(64 << 20)}, a.loop.Loop, set)
	a.surface.Attach([]*serve.Worker{a.worker})
	return a
}

func (a *audience) join(token, filter string) {
	a.connect(relaytest.HandshakeRequest("x", "/socket?access_token="+token, relaytest.WSOptions{}),
		aeptest.ClientFrame(relaytest.OpText, aeptest.HelloText),
		aeptest.ClientFrame(relaytest.OpText, `{"type":"subscribe","id":"q","filter":`+filter+`}`))
}

// connect adds a consumer that sends input.
func (a *audience) connect(input ...string) {
	w := &aeptest.Wire{}
	w.Socket = a.loop.NewSocket(simloop.Unlimited, w)
	w.Forget = true
	w.Handler = a.worker.Accept(w.Socket)
	for _, text := range input {
		w.OnData([]byte(text))
	}
	a.loop.Run(100)
}

// round times the ingest and delivery of one event per spec, which must reach
// each consumer once.
func (a *audience) round(b *testing.B, specs []auth.GrantSpec) float64 {
	a.seq++
	before, start := a.worker.Set().Stats().Deliveries, time.Now()
	for _, spec := range specs {
		aeptest.IngestInto(b, a.surface, spec.Fleet, relaytest.Event{Agent: spec.Name, Session: spec.Name, Seq: a.seq})
	}
	for a.loop.Turn(0) {
	}
	took := time.Since(start)
	if n := a.worker.Set().Stats().Deliveries - before; n != benchConsumers {
		b.Fatalf("%d deliveries, want %d", n, benchConsumers)
	}
	return float64(took)
}

// BenchmarkGrantFanout compares 10,000 consumers under 100 grants with 10,000
// that select the same events with a plain token. Rounds alternate; grants/plain
// is their median ratio. The sockets make no system calls, which would dilute a
// difference.
func BenchmarkGrantFanout(b *testing.B) {
	for _, differ := range []string{"names", "filters", "fleets"} {
		b.Run("differ="+differ, func(b *testing.B) { benchmarkGrants(b, differ) })
	}
}

func benchmarkGrants(b *testing.B, differ string) {
	var grants, plain []auth.GrantSpec
	published := benchGrants
	for i := range benchGrants {
		name := fmt.Sprint("g", i)
		p := auth.GrantSpec{Name: name, Fleet: auth.DefaultFleet, Filter: `{"agent":"` + name + `"}`}
		g := auth.GrantSpec{Name: name, Fleet: "blue"}
		switch differ {
		case "names":
			p.Filter, published = "{}", 1
		case "filters":
			g.Filter = p.Filter
		case "fleets":
			g.Fleet = name
		}
		grants, plain = append(grants, g), append(plain, p)
	}
	with, without := newAudience(b, grants...), newAudience(b)
	for i := range benchConsumers {
		with.join(grants[i%benchGrants].Name, "{}")
		without.join("all", plain[i%benchGrants].Filter)
	}
	var ratios []float64
	for b.Loop() {
		ratios = append(ratios, with.round(b, grants[:published])/without.round(b, plain[:published]))
	}
	slices.Sort(ratios)
	b.ReportMetric(ratios[len(ratios)/2], "grants/plain")
}
