package usersload

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/sluice-relay/sluice/bench/results"
	"github.com/sluice-relay/sluice/bench/runner"
	"github.com/sluice-relay/sluice/bench/server"
)

// The forms of a light load. Each ends the load's name, as in "quiet-synced".
const (
	Unstored = "-unstored" // nobody stores
	Synced   = "-synced"   // each event is synced before it is delivered
	Unsynced = "-unsynced" // JetStream stores, and syncs only every two minutes
)

// MaxMedian is the median latency up to which a server keeps up with a light load. In a step of
// 3 s, a backlog exceeds it if the server carries less than 85 % of the rate.
const MaxMedian = 250 * time.Millisecond

// Users has the options of the light loads.
type Users struct {
	Relay string // its path

	step time.Duration
}

// The usual sizes, and those of a smoke test.
var (
	Standard = Users{step: 3 * time.Second}
	Quick    = Users{step: 300 * time.Millisecond}
)

var (
	lone   = traffic{name: "quiet", sessions: 1, subscribers: 10, rate: 100, textBytes: 350}
	deltas = traffic{name: "delta", sessions: 100, subscribers: 2, rate: 10_000, textBytes: 30}
)

// LightLoads returns the loads quiet and deltas in each form, with the servers that have that form.
func (u Users) LightLoads() []runner.Load {
	relay, forgetful := initRelay(u.Relay), initRelay(u.Relay)
	forgetful.Pinned = []string{"SLUICE_HISTORY=0"}
	both := func(form string, servers ...server.Spec) []runner.Load {
		return []runner.Load{u.lightLoad("quiet"+form, lone, servers), u.lightLoad("deltas"+form, deltas, servers)}
	}
	return slices.Concat(
		both(Unstored, forgetful, natsServer(), centrifugoServer()),
		both(Synced, relay, jetStreamServer("always")),
		both(Unsynced, jetStreamServer("2m")),
	)
}

func (u Users) lightLoad(name string, tr traffic, servers []server.Spec) runner.Load {
	play := func(ctx context.Context, t *runner.Trial) error {
		if err := measureSteady(ctx, t, name, tr, u.step); err != nil {
			return err
		}
		medians := t.Results().Series(results.Key{Load: name, Server: t.Spec.Name}, results.P50)
		return judgeMedian(time.Duration(medians[t.Round]))
	}
	return runner.Load{Name: name, Servers: slices.Clone(servers), Open: runner.EachRound(play)}
}

func judgeMedian(median time.Duration) error {
	if median > MaxMedian {
		return fmt.Errorf("%w: the median is over %v", runner.ErrOverloaded, MaxMedian)
	}
	return nil
}
