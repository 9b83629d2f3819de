package chatload

import (
	"context"
	"sync"
	"time"

	"github.com/sluice-relay/sluice/bench/harness"
	sluice "github.com/sluice-relay/sluice/engine/client"
)

const (
	serverCount  = 4
	relayToken   = "chat-benchmark-token"
	roundTimeout = 3 * time.Minute
)

// stream connects the readers, and then writes and reads all replies.
func (o Options) stream(ctx context.Context, relay *harness.Relay, join time.Duration) (*result, error) {
	ctx, cancel := context.WithTimeout(ctx, roundTimeout)
	defer cancel()
	var servers []*sluice.Client
	for range serverCount {
		server, err := sluice.Connect(sluice.Options{URL: "http://" + relay.Addr, Token: relayToken, Agent: "chat"})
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

	cpu, err := harness.CPUDuring(relay.PID(), func() error {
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
	r := &result{cpu: cpu}
	for _, c := range chats {
		r.first.Record(c.firstRead.Sub(c.due(0)))
		r.end.Record(c.wholeRead.Sub(c.due(o.Tokens - 1)))
		r.pieces += c.pieces
	}
	return r, nil
}
