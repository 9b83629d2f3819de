package guestload

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"sync"
	"time"

	"github.com/sluice-relay/sluice/bench/load"
)

const (
	// A crowd answers pings only while it plays, so the next one has to connect in
	// less than the interval of pings.
	crowdSize    = 50_000
	tlsCrowdSize = 10_000

	// patience bounds each wait, by the guest's clock.
	patience = 2 * time.Minute
)

// crowds are the agents and consumers of one relay. Each crowd has loopback
// addresses of its own. It belongs to one goroutine.
type crowds struct {
	options   load.Options
	cast      *cast
	all       []*load.Crowd
	consumers int
	events    int // published so far
}

// connectAgents must come first.
func (c *crowds) connectAgents(ctx context.Context) error {
	members := make([]load.Member, agents)
	for i := range members {
		members[i] = c.cast.agent(i)
	}
	return c.connect(ctx, members)
}

// grow connects one more crowd, which has at most the consumers that size lacks.
func (c *crowds) grow(ctx context.Context, size int) error {
	most := crowdSize
	if c.options.TLS != nil {
		most = tlsCrowdSize
	}
	members := make([]load.Member, min(size-c.consumers, most))
	for i := range members {
		members[i] = c.cast.consumer(c.consumers + i)
	}
	c.consumers += len(members)
	return c.connect(ctx, members)
}

func (c *crowds) connect(ctx context.Context, members []load.Member) error {
	o := c.options
	o.Subnet = byte(len(c.all))
	crowd, err := load.NewCrowd(ctx, o, agents, members)
	if err != nil {
		return err
	}
	c.all = append(c.all, crowd)
	runtime.GOMAXPROCS(len(c.all) + 1) // a playing crowd sleeps without yielding
	return c.listen(ctx, 10*time.Millisecond)
}

// listen answers pings for a while.
func (c *crowds) listen(ctx context.Context, d time.Duration) error {
	_, err := c.publish(ctx, nil, d)
	return err
}

// publish plays events and returns their deliveries. It fails unless each consumer
// is still connected, and got its events once and in order.
func (c *crowds) publish(ctx context.Context, cues []load.Cue, linger time.Duration) (deliveries int64, err error) {
	t, err := c.play(ctx, cues, linger)
	if err != nil {
		return 0, err
	}
	if t.Deliveries != t.Expected || t.Repeated+t.Disordered+t.Foreign+t.Corrupt+t.ConnsLost > 0 {
		return 0, fmt.Errorf("%d of %d deliveries; %d repeated, %d out of order, %d foreign, %d corrupt; %d connections lost",
			t.Deliveries, t.Expected, t.Repeated, t.Disordered, t.Foreign, t.Corrupt, t.ConnsLost)
	}
	return t.Deliveries, nil
}

// play runs one script in all crowds.
func (c *crowds) play(ctx context.Context, cues []load.Cue, linger time.Duration) (*load.Tally, error) {
	first := c.events
	c.events += len(cues)
	script := load.Script{
		First: first, Events: cues, Rate: flowRate, Start: time.Now(), Drain: patience, Linger: linger,
		Encode: func(dst []byte, number int) []byte { return c.cast.appendEvent(dst, number, cues[number-first]) },
	}
	tallies := make([]*load.Tally, len(c.all))
	errs := make([]error, len(c.all))
	var playing sync.WaitGroup
	for i, crowd := range c.all {
		playing.Go(func() { tallies[i], errs[i] = crowd.Play(ctx, script) })
	}
	playing.Wait()
	if err := errors.Join(errs...); err != nil {
		return nil, err
	}
	total := load.NewTally()
	for _, t := range tallies {
		total.Merge(t)
	}
	return total, nil
}

func (c *crowds) close() {
	for _, crowd := range c.all {
		crowd.Close()
	}
}
