package fleetload

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/bench/load"
	"github.com/sluice-relay/sluice/bench/results"
	"github.com/sluice-relay/sluice/bench/runner"
	"github.com/sluice-relay/sluice/bench/server"
)

// withOwnRelay returns options in which the test binary is the relay.
func withOwnRelay(t *testing.T) runner.Options {
	t.Helper()
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	return runner.Options{Options: server.Options{Relay: self}}
}

func TestReadersReturnToEachServer(t *testing.T) {
	for contestant, cases := range map[string][]string{
		"sluice":           {caseAway, caseStragglers, caseRestart, caseFlood, caseLarge, caseCrowd},
		clusterName:        {caseRestart, caseMove},
		"nats":             {caseAway, caseRestart, caseFlood, caseLarge, caseCrowd},
		"centrifugo":       {caseAway, caseFlood, caseLarge, caseCrowd},
		"centrifugo-redis": {caseRestart, caseFlood, caseLarge, caseCrowd},
	} {
		t.Run(contestant, func(t *testing.T) {
			t.Parallel()
			common := withOwnRelay(t)
			if contestant != "sluice" {
				common.Peers = installedPeers(t, strings.NewReplacer())
			}
			if _, err := exec.LookPath("redis-server"); err != nil && contestant == "centrifugo-redis" {
				t.Skip(err)
			}
			o := QuickReturn
			o.Servers, o.Cases = []string{contestant}, cases
			o.Teams = true
			o.Rate = 200
			b, err := o.Benchmark(&common)
			if err != nil {
				t.Fatal(err)
			}
			run, err := runner.Run(t.Context(), b, common)
			if err != nil {
				t.Fatal(err)
			}
			var measured []string
			for _, s := range run.Benchmarks[0].Samples {
				measured = append(measured, s.Load+s.Note)
			}
			if !slices.Equal(measured, append([]string{"connect"}, cases...)) {
				t.Error(run.Markdown())
			}
		})
	}
}

// forgetful is a server that never replays.
type forgetful struct{ resumer }

func (f forgetful) follow(ctx context.Context, at *server.Server, r *reader) error {
	r.position = position{}
	return f.resumer.follow(ctx, at, r)
}

func TestAReturnFailsIfEventsAreMissing(t *testing.T) {
	t.Parallel()
	lossy := returnTrial{options: &QuickReturn, contestant: forgetful{new(cursorRelay)}}
	relay := server.Sluice()
	relay.TLS = true
	relay.Prepare = func(ctx context.Context, s *server.Server) ([]string, error) {
		return lossy.contestant.prepare(ctx, s, &lossy.at)
	}
	b := runner.Benchmark{Loads: []runner.Load{{Servers: []server.Spec{relay}, Open: runner.EachRound(lossy.run)}}}
	_, err := runner.Run(t.Context(), b, withOwnRelay(t))
	if !errors.Is(err, runner.ErrFailed) || !strings.Contains(err.Error(), "deliveries are missing") {
		t.Error(err)
	}
}

// impatient is a server that ends each reader's first connection in a flood.
type impatient struct{ resumer }

func (i impatient) follow(ctx context.Context, at *server.Server, r *reader) error {
	if r.position.text == nil {
		var hangUp context.CancelFunc
		ctx, hangUp = context.WithCancel(ctx)
		go func() {
			for ctx.Err() == nil && r.snapshot().next == 0 {
				pause(ctx, time.Millisecond)
			}
			hangUp()
		}()
	}
	return i.resumer.follow(ctx, at, r)
}

// unfair is a server that disconnects the first reader several times when it comes back.
type unfair struct {
	resumer
	times int // owned by that reader's goroutine
}

func (u *unfair) follow(ctx context.Context, at *server.Server, r *reader) error {
	if r.user != name('u', 0) || r.position.text == nil || u.times == 0 {
		return u.resumer.follow(ctx, at, r)
	}
	u.times--
	r.setOpen(true)
	return io.EOF
}

// absent is a server that never takes a reader back.
type absent struct{ resumer }

func (a absent) follow(ctx context.Context, at *server.Server, r *reader) error {
	if r.position.text != nil {
		return errors.New("no room")
	}
	return a.resumer.follow(ctx, at, r)
}

// playBacklog plays a case against a relay of that name, and returns the results of one round.
func playBacklog(t *testing.T, c, name string, b Backlog, contestant resumer) (*results.Run, error) {
	t.Helper()
	trial := returnTrial{title: c, options: QuickReturn.withBacklog(b), contestant: contestant}
	relay := server.Sluice().Named(name)
	relay.Prepare = func(ctx context.Context, s *server.Server) ([]string, error) {
		return contestant.prepare(ctx, s, &trial.at)
	}
	l := runner.Load{Name: c, Servers: []server.Spec{relay}, Open: runner.EachRound(trial.run)}
	return runner.Run(t.Context(), runner.Benchmark{Loads: []runner.Load{l}}, withOwnRelay(t))
}

func TestABacklogCountsDisconnectedReaders(t *testing.T) {
	t.Parallel()
	f := func(c string, b Backlog, contestant resumer, want, wantInAll int) {
		t.Helper()
		run, err := playBacklog(t, c, "sluice", b, contestant)
		if err != nil {
			t.Fatal(err)
		}
		figure := func(m results.Measure) float64 {
			return run.Benchmarks[0].Series(results.Key{Load: c, Server: "sluice"}, m).Median()
		}
		counted := figure(disconnectedReaders) == float64(want) && figure(allDisconnects) == float64(wantInAll)
		if !counted || !(figure(peakMemory) > 0 && figure(currentAfter) > 0) {
			t.Errorf("want %d disconnected, %d times in all:\n%s", want, wantInAll, run.Markdown())
		}
	}
	f(caseFlood, QuickReturn.Flood, impatient{new(cursorRelay)}, QuickReturn.Flood.Readers, QuickReturn.Flood.Readers)
	f(caseLarge, QuickReturn.Large, new(cursorRelay), 0, 0) // to leave is no disconnect
	f(caseCrowd, QuickReturn.Crowd, &unfair{resumer: new(cursorRelay), times: 3}, 1, 3)
}

func TestOnlyTheBaseMayLeaveReadersBehind(t *testing.T) {
	for name, want := range map[string]error{"sluice": runner.ErrFailed, baseName: nil} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := Backlog{Readers: 2, Rate: 100, Length: 20 * time.Millisecond, Limit: 5 * time.Second}
			run, err := playBacklog(t, caseLarge, name, b, absent{new(cursorRelay)})
			report := run.Markdown()
			explained := strings.Contains(report, "no room") && strings.Contains(report, peakMemory.Name)
			if !errors.Is(err, want) || !explained || strings.Contains(report, "| "+currentAfter.Name) {
				t.Errorf("%v:\n%s", err, report)
			}
		})
	}
}

func TestTheBaseRunsBesideTheRelayInEachCase(t *testing.T) {
	o := QuickReturn
	o.Servers = []string{"sluice", "nats"}
	o.Cases = backlogCases
	o.Base = "old/sluice"
	b, err := o.Benchmark(new(runner.Options))
	var got []string
	for _, l := range b.Loads {
		for _, s := range l.Servers {
			got = append(got, l.Name+"/"+s.Name)
		}
	}
	const want = "flood/sluice flood/base flood/nats steady/sluice steady/base steady/nats large/sluice large/base large/nats crowd/sluice crowd/base crowd/nats"
	if err != nil || strings.Join(got, " ") != want {
		t.Error(got, err)
	}
}

func TestAStreamsEventCountsOnlyWithItsWholeCursor(t *testing.T) {
	const event = "data: {\"id\":\"bench-%010d-1\",\"data\":\"%s\"}\nid: %s"
	text := fmt.Sprintf(event, load.Mark(0), strings.Repeat("id: ", 10_000), "whole\n\n")
	text += fmt.Sprintf(event, load.Mark(1), "", "half")
	r := &reader{expected: &topicLog{numbers: []int{0, 1}}}
	err := readStream(bufio.NewReader(strings.NewReader(text)), r)
	if s := r.snapshot(); !errors.Is(err, io.EOF) || s.next != 1 || string(r.position.text) != "whole" {
		t.Errorf("%v after %d events, at %q", err, s.next, r.position.text)
	}
}

func TestAReaderCountsWhatGoesWrong(t *testing.T) {
	f := func(want faults, current bool, numbers ...int) {
		t.Helper()
		r := &reader{expected: &topicLog{numbers: []int{2, 4, 6, 8}}}
		r.setOpen(true)
		for _, n := range numbers {
			r.receive(fmt.Appendf(nil, `{"id":"bench-%010d-1"}`, load.Mark(n)))
		}
		if got := r.snapshot().faults; got != want || r.reached(7) != current {
			t.Errorf("%v: %+v, current %t", numbers, got, r.reached(7))
		}
	}
	f(faults{}, true, 2, 4, 6)
	f(faults{}, false, 2, 4)
	f(faults{missing: 1}, true, 2, 6)
	f(faults{repeated: 1}, true, 2, 4, 4, 6)
	f(faults{missing: 1, repeated: 1}, true, 4, 2, 6)
	f(faults{foreign: 1}, false, 2, 3)
}

func TestNobodyIsCurrentWhileTheServerTakesNoEvents(t *testing.T) {
	r := &reader{expected: new(topicLog)}
	r.setOpen(true)
	l := &returnLoad{rate: 100, total: 100, began: time.Now()}
	for published, want := range map[int64]int{99: 1, 100: 0} {
		l.published.Store(published)
		if got := l.behind([]*reader{r}, l.began.Add(time.Second)); got != want {
			t.Errorf("%d of 100 events: %d are behind", published, got)
		}
	}
}

func TestAReturnRefusesBadOptions(t *testing.T) {
	for want, edit := range map[string]func(*Return){
		`"bun"`:            func(o *Return) { o.Servers = []string{"bun"} },
		`"crash"`:          func(o *Return) { o.Cases = []string{"crash"} },
		"needs the server": func(o *Return) { o.Cases = []string{caseMove} },
		"readers":          func(o *Return) { o.Readers = 1 },
		"rate":             func(o *Return) { o.Rate = 0 },
		"flood's rate":     func(o *Return) { o.Flood.Rate = 0 },
		"steady rate":      func(o *Return) { o.SteadyFlood.Rate = 0 },
		"crowd":            func(o *Return) { o.Crowd.Readers = 0 },
		"second build":     func(o *Return) { o.Servers = []string{baseName} },
		"negative":         func(o *Return) { o.Spread = -1 },
	} {
		o := QuickReturn
		edit(&o)
		if _, err := o.Benchmark(new(runner.Options)); !errors.Is(err, runner.ErrOptions) || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", want, err)
		}
	}
}

// No answer of a peer may make its reader panic or hang.
func FuzzPeersAnswers(f *testing.F) {
	f.Add([]byte("PING\r\nMSG a 1 $JS.ACK.s.c.1.2.3.4.5 2\r\n{}\r\n"))
	f.Add([]byte(protobuf{}.with(replyPush, protobuf{}.with(pushPublication, protobuf{}.withNumber(publicationOffset, 1)))))
	closed, _ := net.Pipe()
	_ = closed.Close()
	f.Fuzz(func(t *testing.T, data []byte) {
		_ = new(centrifugoRecovery).handle(&reader{expected: new(topicLog)}, data)
		conn := natsConn{Conn: closed, lines: bufio.NewReader(bytes.NewReader(data))}
		if _, payload, _ := conn.next(); !bytes.Contains(data, payload) {
			t.Errorf("the payload %q is not in the input", payload)
		}
	})
}
