package usersload

import (
	"context"
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/sluice-relay/sluice/bench/load"
	"github.com/sluice-relay/sluice/bench/results"
	"github.com/sluice-relay/sluice/bench/runner"
)

// drain is how long after its end a step's deliveries may still arrive.
const drain = 15 * time.Second

// eventFormat has the id last, because the client counts a peer's event when its id arrives.
const eventFormat = `{"aep":"0.1","type":"x.demo.message.text","time":"%s","source":"aep://host/agent/bench/session/%s",` +
	`"agent":"bench","session":"%[2]s","epoch":1,"seq":%d,"capture":"full","data":{"text":"%s"},"id":"bench-%010d-%[2]s"}`

// traffic is some sessions that send events in turn.
type traffic struct {
	name        string // begins the sessions' names
	sessions    int
	subscribers int     // of each session
	rate        float64 // events a second of all sessions
	textBytes   int     // in an event
}

// flow is a traffic that is connected to a server.
type flow struct {
	traffic
	crowd   *load.Crowd
	dialect dialect
	isOurs  bool     // the server is the relay
	names   []string // of the sessions
	text    string
	event   []byte // scratch space
	sent    int
}

// connect opens the sockets until the trial ends, and warms them up for a time.
func (tr traffic) connect(ctx context.Context, t *runner.Trial, warmUp time.Duration) (_ *flow, err error) {
	const line = `ok  example.com/shop/checkout 0.123s\n`
	text := strings.Repeat(line, tr.textBytes/len(line)+1)[:tr.textBytes]
	f := &flow{traffic: tr, text: strings.TrimSuffix(text, `\`), isOurs: t.Spec.Program.IsOurs()}
	f.dialect, err = dialectOf(t.Server)
	if err != nil {
		return nil, err
	}
	var setUps, members []load.Member
	for i := range int32(tr.sessions) {
		session := fmt.Sprint(tr.name, i)
		f.names = append(f.names, session)
		if f.dialect.setUp != nil {
			setUps = append(setUps, f.dialect.setUp(session))
		}
		publisher := f.dialect.publisher(session)
		publisher.From, publisher.Publishes = i, true
		members = append(members, publisher)
		for range tr.subscribers {
			subscriber := f.dialect.subscriber(session)
			subscriber.From, subscriber.To = i, i+1
			subscriber.Categories = 1
			members = append(members, subscriber)
		}
	}
	options := load.Options{Addr: t.Server.Addr, TLS: t.Server.TLS()}
	setUp, err := load.NewCrowd(ctx, options, tr.sessions, setUps)
	if err != nil {
		return nil, err
	}
	setUp.Close()
	f.crowd, err = load.NewCrowd(ctx, options, tr.sessions, members)
	if err != nil {
		return nil, err
	}
	t.Close(f.crowd.Close)
	_, err = f.play(ctx, warmUp)
	return f, err
}

// play sends for a time, and at least one event. It returns the latency of all deliveries.
// It fails unless USERS-1 holds.
func (f *flow) play(ctx context.Context, length time.Duration) (*load.Histogram, error) {
	count := max(1, int(math.Round(f.rate*length.Seconds())))
	s := load.Script{
		First: f.sent, Events: make([]load.Cue, count),
		Rate: f.rate, Start: time.Now(), Drain: drain, Prompt: true, Encode: f.encode,
	}
	for i := range s.Events {
		s.Events[i].Source = int32((f.sent + i) % f.sessions)
	}
	f.sent += count
	t, err := f.crowd.Play(ctx, s)
	if err != nil {
		return nil, err
	}
	if err := judgeTally(t, f.isOurs); err != nil {
		return nil, fmt.Errorf("%s events: %w", f.name, err)
	}
	return t.Latency[0], nil
}

// judgeTally checks USERS-1. The client cannot tell a late event from a lost one, so a peer that is
// only incomplete counts as overloaded, whereas the relay has failed.
func judgeTally(t *load.Tally, isOurs bool) error {
	wrong := t.Repeated + t.Disordered + t.Foreign + t.Corrupt
	isSound := wrong+t.ConnsLost == 0
	switch {
	case isSound && t.Deliveries == t.Expected:
		return nil
	case isSound && t.Deliveries > 0 && !isOurs:
		return fmt.Errorf("%w: %d of %d deliveries, %v after the last send", runner.ErrOverloaded, t.Deliveries, t.Expected, drain)
	}
	return fmt.Errorf("%d of %d deliveries, %d wrong, %d connections lost", t.Deliveries, t.Expected, wrong, t.ConnsLost)
}

func (f *flow) encode(dst []byte, number int) []byte {
	session, now := f.names[number%f.sessions], time.Now().UTC().Format("2006-01-02T15:04:05.000Z")
	f.event = fmt.Appendf(f.event[:0], eventFormat, now, session, number/f.sessions, f.text, load.Mark(number))
	return f.dialect.publish(dst, session, f.event, number)
}

func latencies(h *load.Histogram) []results.Value {
	if h == nil {
		return nil
	}
	return []results.Value{results.P50.Time(h.Quantile(0.5)), results.P99.Time(h.Quantile(0.99)), results.Slowest.Time(h.Max())}
}

func measureSteady(ctx context.Context, t *runner.Trial, name string, tr traffic, length time.Duration) error {
	f, err := tr.connect(ctx, t, length/6)
	if err != nil {
		return err
	}
	return t.Measure(name, func() ([]results.Value, error) {
		all, err := f.play(ctx, length)
		return latencies(all), err
	})
}
