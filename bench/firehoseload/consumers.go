package firehoseload

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/coder/websocket"

	"github.com/sluice-relay/sluice/bench/load"
	"github.com/sluice-relay/sluice/bench/runner"
	"github.com/sluice-relay/sluice/bench/server"
)

const (
	streamPath = "/xrpc/com.atproto.sync.subscribeRepos"
	// ioTimeout bounds the wait for a response.
	ioTimeout = 60 * time.Second
)

var (
	errStream = errors.New("firehoseload: a consumer's stream is wrong")
	errAnswer = errors.New("firehoseload: unexpected answer")
)

// audience is the consumers of a relay or of the floor.
type audience struct {
	server *server.Server
	client *load.Client
	next   int // the next frame's number, from 0
}

// connect opens consumers, which are closed with the trial.
func connect(ctx context.Context, t *runner.Trial, classes ...load.Class) (*audience, error) {
	client, err := load.New(load.Options{Addr: t.Server.Addr, Timeout: ioTimeout})
	if err != nil {
		return nil, err
	}
	t.Close(client.Close)
	_, err = client.Connect(ctx, classes)
	return &audience{server: t.Server, client: client}, err
}

// cost is the measured part of some bursts.
type cost struct {
	load.Outcome
	cpu    time.Duration // of the server
	writes int64         // likewise
}

// bursts returns a load of the next frames, in bursts that each wait until all
// consumers have the previous one. The first warm bursts are not measured.
func (a *audience) bursts(frames, warm, times int) load.Load {
	l := load.Load{First: a.next, Events: frames * (warm + times), Warmup: frames * warm, Window: frames, Batch: frames, Timeout: 2 * ioTimeout}
	a.next += l.Events
	return l
}

// run fails unless every consumer gets each frame once and in order (FIREHOSELOAD-1).
func (a *audience) run(ctx context.Context, l load.Load) (c cost, err error) {
	var clock error
	l.OnMeasure = func(bool) { // the second call leaves the differences
		used, err := a.server.CPUTime()
		clock = errors.Join(clock, err)
		c.cpu, c.writes = used-c.cpu, load.ActivityOf(a.server.PID()).Writes-c.writes
	}
	c.Outcome, err = a.client.Run(ctx, l)
	if err == nil && c.Lost+c.Repeated+c.Disordered+c.Foreign+c.Other+c.Corrupt+c.ConnsLost > 0 {
		err = fmt.Errorf("%w: %d lost, %d repeated, %d out of order, %d foreign, %d corrupt, %d connections lost", errStream,
			c.Lost, c.Repeated, c.Disordered, c.Foreign+c.Other, c.Corrupt, c.ConnsLost)
	}
	return c, errors.Join(err, clock)
}

// subscribe opens one consumer, which the caller must close.
func subscribe(ctx context.Context, addr, query string) (*websocket.Conn, error) {
	conn, _, err := websocket.Dial(ctx, "ws://"+addr+streamPath+query, nil)
	return conn, err
}
