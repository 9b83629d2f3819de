package cluster

import (
	"context"
	"fmt"
	"testing"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/sluice-relay/sluice/internal/test/natstest"
)

// repeatHook calls refused before it returns a server's refusal of a repeated batch.
type repeatHook struct {
	jetstream.JetStream
	refused func()
}

func (h repeatHook) PublishMsg(ctx context.Context, m *nats.Msg, opts ...jetstream.PublishOpt) (*jetstream.PubAck, error) {
	ack, err := h.JetStream.PublishMsg(ctx, m, opts...)
	if errorCode(err) == codeAlreadyStored {
		h.refused()
	}
	return ack, err
}

// Covers R812. A replicated stream checks a message's headers in another order.
func TestRepeatedBatchReachesAReplacedStream(t *testing.T) {
	t.Parallel()
	for _, servers := range []int{1, 3} {
		t.Run(fmt.Sprint(servers, " servers"), func(t *testing.T) {
			r := openRig(t, testConfig(natstest.Start(t, servers)))
			r.stop() // the heartbeat reads r.js
			r.beating.Wait()
			if first, again := r.add("a b"), r.add("a b"); again != first {
				t.Errorf("the repeat of batch %d returned %d", first, again)
			}
			js := r.js
			r.js = repeatHook{js, func() {
				r.js = js
				r.admin(func(jetstream.Stream) error { return js.DeleteStream(t.Context(), r.stream) })
				r.state() // recreates it
				r.add("new")
			}}
			r.add("a b")
			r.follow(0).expect("new", "a b")
		})
	}
}
