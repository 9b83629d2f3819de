package cluster

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/testrig/natstest"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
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
			r.stop() // the heartbeat reads the client's js
			r.beating.Wait()
			if first, again := r.add("a b"), r.add("a b"); again != first {
				t.Errorf("the repeat of batch %d returned %d", first, again)
			}
			js := r.conn.client().js
			r.conn.client().js = repeatHook{js, func() {
				r.conn.client().js = js
				r.admin(func(jetstream.Stream) error { return js.DeleteStream(t.Context(), r.stream) })
				r.state() // recreates it
				r.add("new")
			}}
			r.add("a b")
			r.follow(0).expect("new", "a b")
		})
	}
}

// Covers R862.
func TestBatchThatIsRefusedForGoodIsRejected(t *testing.T) {
	t.Parallel()
	r := openRig(t, testConfig(natstest.Start(t, 1)))
	r.edit(func(c *jetstream.StreamConfig) { c.AllowAtomicPublish = false })
	_, err := r.Append(t.Context(), "parts", []history.Group{{Data: []byte("a")}, {Data: []byte("b")}})
	if !errors.Is(err, history.ErrRejected) {
		t.Errorf("without allow_atomic, Append returned %v, want ErrRejected", err)
	}
	r.add("single")
	r.edit(func(c *jetstream.StreamConfig) { c.Sealed = true })
	if _, err := r.Append(t.Context(), "sealed", []history.Group{{Data: []byte("c")}}); !errors.Is(err, history.ErrRejected) {
		t.Errorf("with a sealed stream, Append returned %v, want ErrRejected", err)
	}
}

// oldServer refuses a message id in an atomic batch, as NATS 2.12.0 does.
type oldServer struct{ jetstream.JetStream }

func (s oldServer) PublishMsg(ctx context.Context, m *nats.Msg, opts ...jetstream.PublishOpt) (*jetstream.PubAck, error) {
	if m.Header.Get("Nats-Batch-Id") != "" && m.Header.Get(jetstream.MsgIDHeader) != "" {
		return nil, &jetstream.APIError{Code: 400, ErrorCode: 10177}
	}
	return s.JetStream.PublishMsg(ctx, m, opts...)
}

// Covers R862.
func TestServerThatRefusesBatchesIsRefused(t *testing.T) {
	t.Parallel()
	r := openRig(t, testConfig(natstest.Start(t, 1)))
	r.stop() // the heartbeat reads the client's js
	r.beating.Wait()
	r.conn.client().js = oldServer{r.conn.client().js}
	if err := r.join(t.Context()); !strings.Contains(fmt.Sprint(err), "2.12.12") || errors.Is(markUnavailable(err), ErrUnavailable) {
		t.Errorf("join returned %v, want a refusal that names the version", err)
	}
}

// Covers R802, R812. Readers, also those of 1.3.0, find the batches by the headers of each.
func TestACommitOfSeveralBatchesIsStoredOnceAndReadApart(t *testing.T) {
	t.Parallel()
	for _, servers := range []int{1, 3} {
		t.Run(fmt.Sprint(servers, " servers"), func(t *testing.T) {
			r := openRig(t, testConfig(natstest.Start(t, servers)))
			batches := []history.NewBatch{
				{ID: "1", Parts: []history.Group{{Data: []byte("a")}}},
				{ID: "2", Parts: []history.Group{{Data: []byte("~b"), Transient: true}, {Data: []byte("c")}}},
				{ID: "3", Parts: []history.Group{{Data: []byte("~d"), Transient: true}}},
			}
			var first, again uint64
			for _, last := range []*uint64{&first, &again} {
				poll.NoError(t, func() (err error) {
					*last, err = r.AppendEach(t.Context(), batches)
					return err
				})
			}
			if again != first {
				t.Errorf("the repeat of the commit that ends at %d returned %d", first, again)
			}
			r.follow(0).expect("a", "~b c", "~d")
			slice, err := r.Read(t.Context(), first-3, first, 1<<20)
			if err != nil || len(slice.Batches) != 2 || slice.Batches[0].Number != first-3 || slice.Batches[1].Number != first-1 {
				t.Errorf("Read returned %+v, %v", slice, err)
			}
		})
	}
}
