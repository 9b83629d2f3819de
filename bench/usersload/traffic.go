package usersload

import (
	"context"
	"errors"
	"fmt"
	"math"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/sluice-relay/sluice/bench/load"
	"github.com/sluice-relay/sluice/bench/results"
	"github.com/sluice-relay/sluice/bench/runner"
)

const (
	// drain is how long after its end a step's deliveries may still arrive.
	drain = 15 * time.Second
	// lead gives both threads of a step time to begin.
	lead = 20 * time.Millisecond
	// largeNice is the priority of the thread that reads large events.
	largeNice = 10
)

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
	names   []string // of the sessions
	text    string
	event   []byte // scratch space
	sent    int
}

// connect opens the sockets until the trial ends, and warms them up for a time.
func (tr traffic) connect(ctx context.Context, t *runner.Trial, warmUp time.Duration) (_ *flow, err error) {
	const line = `ok  example.com/shop/checkout 0.123s\n`
	text := strings.Repeat(line, tr.textBytes/len(line)+1)[:tr.textBytes]
	f := &flow{traffic: tr, text: strings.TrimSuffix(text, `\`)}
	f.dialect, err = dialectOf(t.Server)
	if err != nil {
		return nil, err
	}
	var members []load.Member
	for i := range int32(tr.sessions) {
		f.names = append(f.names, fmt.Sprint(tr.name, i))
		publisher, subscriber := f.dialect.publisher, f.dialect.subscriber(f.names[i])
		publisher.From, publisher.Publishes = i, true
		subscriber.From, subscriber.To = i, i+1
		subscriber.Categories = 1
		members = append(append(members, publisher), slices.Repeat([]load.Member{subscriber}, tr.subscribers)...)
	}
	f.crowd, err = load.NewCrowd(ctx, load.Options{Addr: t.Server.Addr, TLS: t.Server.TLS()}, tr.sessions, members)
	if err != nil {
		return nil, err
	}
	t.Close(f.crowd.Close)
	_, _, err = f.play(ctx, time.Now(), warmUp)
	return f, err
}

// play sends for a time, and at least one event. It returns the latency of all deliveries, and
// the median of each event's last one. It fails unless USERS-1 holds.
func (f *flow) play(ctx context.Context, start time.Time, length time.Duration) (all *load.Histogram, last time.Duration, _ error) {
	count := max(1, int(math.Round(f.rate*length.Seconds())))
	s := load.Script{
		First: f.sent, Events: make([]load.Cue, count), Last: make([]time.Duration, count),
		Rate: f.rate, Start: start, Drain: drain, Prompt: true, Encode: f.encode,
	}
	for i := range s.Events {
		s.Events[i].Source = int32((f.sent + i) % f.sessions)
	}
	f.sent += count
	t, err := f.crowd.Play(ctx, s)
	if err != nil {
		return nil, 0, err
	}
	if wrong := t.Repeated + t.Disordered + t.Foreign + t.Corrupt; t.Deliveries != t.Expected || wrong+t.ConnsLost > 0 {
		return nil, 0, fmt.Errorf("%s events: %d of %d deliveries, %d wrong, %d connections lost", f.name, t.Deliveries, t.Expected, wrong, t.ConnsLost)
	}
	slices.Sort(s.Last)
	return t.Latency[0], s.Last[count/2], nil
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
		all, _, err := f.play(ctx, time.Now(), length)
		return latencies(all), err
	})
}

// measureLarge times the small events while the large ones go to other subscribers.
func measureLarge(ctx context.Context, t *runner.Trial, name string, smallTraffic, largeTraffic traffic, length time.Duration) error {
	large, err := largeTraffic.connect(ctx, t, 0)
	if err != nil {
		return err
	}
	small, err := smallTraffic.connect(ctx, t, 200*time.Millisecond)
	if err != nil {
		return err
	}
	return t.Measure(name, func() ([]results.Value, error) {
		start, ended := time.Now().Add(lead), make(chan error)
		var last time.Duration
		go func() {
			runtime.LockOSThread() // never unlocked, so the thread ends and its priority with it
			err := syscall.Setpriority(syscall.PRIO_PROCESS, syscall.Gettid(), largeNice)
			if err == nil {
				_, last, err = large.play(ctx, start, length)
			}
			ended <- err
		}()
		all, _, err := small.play(ctx, start, length)
		err = errors.Join(err, <-ended)
		_, peak, unread := t.Server.Memory()
		return append(latencies(all), largeEnd.Time(last), peakMemory.Of(float64(peak))), errors.Join(err, unread)
	})
}
