package usersload

import (
	"context"
	"errors"
	"fmt"
	"syscall"
	"time"

	"github.com/sluice-relay/sluice/bench/results"
	"github.com/sluice-relay/sluice/bench/runner"
	"github.com/sluice-relay/sluice/bench/server"
)

// pacedRate is in events a second.
const pacedRate = 500

var (
	burstRate  = results.Measure{Name: "burst, events/s", Unit: results.Count}
	burstCPU   = results.Measure{Name: "burst, CPU per event", Unit: results.Nanos}
	burstCores = results.Measure{Name: "burst, client's cores", Unit: results.Number}
	pacedCPU   = results.Measure{Name: fmt.Sprintf("CPU per event at %d/s", pacedRate), Unit: results.Nanos}
)

const clientsMethod = `
- The rows that end in **publish** and **follow** measure one process with a public client, and small events. They have no TLS.
  The relay has the settings of up, NATS has JetStream, and base is another tree's client on the same relay. CPU time is the client's.
  A publisher waits for confirmation after every 1,000 events. A follower is stopped until its whole burst is published.
  If a client uses much less than one core in a burst, the server or the machine limits its rate.`

// clientRows has bursts that take about half a second on two cores.
func (u Users) clientRows() []row {
	jetStream := server.Spec{Name: natsName, Title: "NATS", Color: server.NATSColor, Program: server.JetStream("")}
	centrifugo := centrifugoServer()
	centrifugo.TLS = false
	goPublish := u.clientRow("go", "publish", 25_000, jetStream)
	goFollow := u.clientRow("go", "follow", 25_000, jetStream)
	nodePublish := u.clientRow("node", "publish", 8000, jetStream, centrifugo)
	nodeFollow := u.clientRow("node", "follow", 15_000, jetStream, centrifugo)
	asyncPublish := u.clientRow("asyncio", "publish", 6000, jetStream)
	asyncFollow := u.clientRow("asyncio", "follow", 12_000, jetStream)
	blockingPublish := u.clientRow("blocking", "publish", 2000)
	blockingFollow := u.clientRow("blocking", "follow", 6000)

	goPublish.compare(burstCPU, results.AtMost, 1, goPublish.key(natsName))
	goFollow.compare(burstCPU, results.AtMost, 1, goFollow.key(natsName))
	nodePublish.compare(burstRate, results.AtLeast, 1.25, nodePublish.key(natsName))
	// Each peer has its own goal, so that a missing one cannot leave the other as the better.
	for _, peer := range []string{natsName, centrifugoName} {
		nodeFollow.compare(burstCPU, results.AtMost, 1, nodeFollow.key(peer))
	}
	asyncFollow.compare(burstRate, results.AtLeast, 0.9, asyncFollow.key(natsName))
	blockingFollow.compare(burstRate, results.AtLeast, 0.7, asyncFollow.key(relayName))
	// These write each event before emit returns (R2755), so they do not race clients that join a burst.
	if u.BaseTree != "" {
		nodePublish.compare(burstRate, results.AtLeast, 1, nodePublish.key(baseName))
		blockingPublish.compare(burstRate, results.AtLeast, 1, blockingPublish.key(baseName))
	}
	return []row{goPublish, goFollow, nodePublish, nodeFollow, asyncPublish, asyncFollow, blockingPublish, blockingFollow}
}

func (u Users) clientRow(language, job string, burst int, peers ...server.Spec) row {
	name := language + "-" + job
	burst = min(burst, u.maxBurst)
	open := func(ctx context.Context, t *runner.Trial) (runner.Play, error) {
		p, err := u.startPair(ctx, t, language, job)
		if err != nil {
			return nil, err
		}
		step := func() ([]results.Value, error) { return p.measure(burst, int(pacedRate*u.step.Seconds()/3)) }
		return func(context.Context) error { return t.Measure(name, step) }, p.send(burst/2, 0) // warms up
	}
	r := row{group: "clients", Load: runner.Load{Name: name, Rounds: u.clientRounds, Keep: runner.Always, Open: open}}
	relay := upRelay(u.Relay)
	relay.TLS = false
	r.Servers = append([]server.Spec{relay}, peers...)
	if u.BaseTree != "" {
		r.Servers = append(r.Servers, relay.Named(baseName))
		r.compare(burstCPU, results.AtMost, 1, r.key(baseName))
		r.compare(pacedCPU, results.AtMost, 1, r.key(baseName))
	}
	return r
}

// compare adds a bound for the ratio of our client's figure to another's.
func (r *row) compare(m results.Measure, limit results.Limit, bound float64, other results.Key) {
	name := other.Server
	if other.Load != r.Name {
		name = other.Load
	}
	r.goals = append(r.goals, results.Goal{
		Title: fmt.Sprintf("%s: %s against %s", r.Name, m.Name, name), Measure: m,
		Of: r.key(relayName), Against: []results.Key{other}, Limit: limit, Bound: bound, Always: true,
	})
}

// pair is the two ends of a session. One of them is measured.
type pair struct{ publisher, follower, measured *program }

// startPair gives each client the same other end: this tree's Go program, or for Centrifugo the one in JavaScript.
func (u Users) startPair(ctx context.Context, t *runner.Trial, language, job string) (pair, error) {
	otherLanguage, otherClient := "go", t.Spec.Name
	switch t.Spec.Name {
	case centrifugoName:
		otherLanguage = "node"
	case baseName:
		otherClient = relayName
	}
	otherJob := map[string]string{"publish": "follow", "follow": "publish"}[job]
	other, err := u.start(ctx, t, otherLanguage, otherJob, otherClient)
	if err != nil {
		return pair{}, err
	}
	measured, err := u.start(ctx, t, language, job, t.Spec.Name)
	if job == "publish" {
		return pair{publisher: measured, follower: other, measured: measured}, err
	}
	return pair{publisher: other, follower: measured, measured: measured}, err
}

func (p pair) measure(burst, paced int) ([]results.Value, error) {
	_, slowCPU, err := p.measured.time(func() error { return p.send(paced, pacedRate) })
	if err != nil {
		return nil, err
	}
	took, fastCPU, err := p.burst(burst)
	return []results.Value{
		burstRate.Of(float64(burst) / took.Seconds()), burstCPU.Time(fastCPU / time.Duration(burst)),
		burstCores.Of(fastCPU.Seconds() / took.Seconds()), pacedCPU.Time(slowCPU / time.Duration(paced)),
	}, err
}

// send returns when the follower has all the events. It fails unless USERS-1 holds.
func (p pair) send(count, rate int) error {
	if err := p.publisher.publish(count, rate); err != nil {
		return err
	}
	return p.follower.await("done")
}

// burst is send with the ends running in turn, so that neither waits for the other or takes its core.
func (p pair) burst(count int) (took, cpu time.Duration, _ error) {
	unstopped := p.follower.Signal(syscall.SIGSTOP)
	publishTook, publishCPU, err := p.publisher.time(func() error { return p.publisher.publish(count, 0) })
	if err != nil {
		return 0, 0, err
	}
	took, cpu, err = p.follower.time(func() error {
		return errors.Join(unstopped, p.follower.Signal(syscall.SIGCONT), p.follower.await("done"))
	})
	if p.measured == p.publisher {
		return publishTook, publishCPU, err
	}
	return took, cpu, err
}
