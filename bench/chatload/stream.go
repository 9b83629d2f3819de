package chatload

import (
	"context"
	"sync"
	"time"

	"github.com/sluice-relay/sluice/bench/load"
	"github.com/sluice-relay/sluice/bench/results"
	"github.com/sluice-relay/sluice/bench/runner"
	sluice "github.com/sluice-relay/sluice/engine/client"
)

const (
	serverCount  = 4
	relayToken   = "chat-benchmark-token"
	roundTimeout = 3 * time.Minute
)

// stream connects the readers, and then writes and reads all replies.
func (o Options) stream(ctx context.Context, t *runner.Trial, name string, join time.Duration) ([]results.Value, error) {
	ctx, cancel := context.WithTimeout(ctx, roundTimeout)
	defer cancel()
	var servers []*sluice.Client
	for range serverCount {
		server, err := sluice.Connect(sluice.Options{URL: "http://" + t.Server.Addr, Token: relayToken, Agent: "chat"})
		if err != nil {
			return nil, err
		}
		defer func() { _ = server.Close(ctx) }() // the readers notice any loss
		servers = append(servers, server)
	}

	var running, connecting sync.WaitGroup
	defer running.Wait()
	work, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	start := func(task func() error) {
		running.Go(func() {
			if err := task(); err != nil {
				fail(err)
			}
		})
	}
	var chats []*chat
	for i := range o.Replies {
		c, err := newChat(work, servers[i%serverCount], i, o.Tokens)
		if err != nil {
			return nil, err
		}
		chats = append(chats, c)
		connecting.Add(1)
		start(func() error { return c.read(work, sync.OnceFunc(connecting.Done)) })
	}
	connecting.Wait()

	defer t.Profile("chat-" + name)()
	cpu, err := t.Server.CPUDuring(func() error {
		now := time.Now()
		for i, c := range chats {
			c.begins = now.Add(o.Ramp * time.Duration(i) / time.Duration(o.Replies))
			start(func() error { return c.write(work, join) })
		}
		running.Wait()
		return context.Cause(work)
	})
	if err != nil {
		return nil, err
	}
	var first, end load.Histogram
	count := 0
	for _, c := range chats {
		first.Record(c.firstRead.Sub(c.due(0)))
		end.Record(c.wholeRead.Sub(c.due(o.Tokens - 1)))
		count += c.pieces
	}
	return []results.Value{
		firstP50.Time(first.Quantile(0.5)), firstP99.Time(first.Quantile(0.99)), endP99.Time(end.Quantile(0.99)),
		pieces.Of(float64(count) / float64(o.Replies)),
		tokenCPU.Of(float64(cpu) / float64(o.Replies*o.Tokens)), results.Cores.Of(cpu.Seconds() / o.length().Seconds()),
	}, nil
}
