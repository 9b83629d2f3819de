package cluster

import (
	"bytes"
	"errors"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/testrig/natstest"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
)

func testConfig(c *natstest.Cluster) Config {
	return Config{URL: c.URL(), MaxBytes: 1 << 20, Heartbeat: 100 * time.Millisecond}
}

// rig is a Log whose calls are retried as the journal retries them.
type rig struct {
	*Log
	t *testing.T
}

func openRig(t *testing.T, cfg Config) rig {
	t.Helper()
	r := rig{t: t}
	poll.NoError(t, func() (err error) {
		if r.Log, err = Open(t.Context(), cfg); err != nil && !errors.Is(err, ErrUnavailable) {
			t.Fatal(err)
		}
		return err
	})
	t.Cleanup(func() { r.Close() })
	return r
}

// add appends a part for each word. A word that starts with ~ is transient.
func (r rig) add(text string) (last uint64) {
	r.t.Helper()
	var parts []history.Group
	for word := range strings.FieldsSeq(text) {
		parts = append(parts, history.Group{Data: []byte(word), Transient: word[0] == '~'})
	}
	poll.NoError(r.t, func() (err error) {
		last, err = r.Append(r.t.Context(), text[:min(len(text), 32)], parts)
		return err
	})
	return last
}

func (r rig) state() (state history.State) {
	r.t.Helper()
	poll.NoError(r.t, func() (err error) {
		state, err = r.State(r.t.Context())
		return err
	})
	return state
}

// admin changes the stream as an operator does.
func (r rig) admin(change func(jetstream.Stream) error) {
	r.t.Helper()
	poll.NoError(r.t, func() error {
		stream, err := r.conn.client().js.Stream(r.t.Context(), r.stream)
		if err != nil {
			return err
		}
		return change(stream)
	})
}

func (r rig) edit(change func(*jetstream.StreamConfig)) {
	r.t.Helper()
	r.admin(func(s jetstream.Stream) error {
		config := s.CachedInfo().Config
		change(&config)
		_, err := r.conn.client().js.UpdateStream(r.t.Context(), config)
		return err
	})
}

func (r rig) disableDirectGet() { r.edit(func(c *jetstream.StreamConfig) { c.AllowDirect = false }) }

func (r rig) awaitExpiry(number uint64) {
	r.t.Helper()
	poll.Until(r.t, "the message has expired", func() bool {
		m, err := r.askLeader(r.t.Context(), number)
		return err == nil && m.number != number
	})
}

// reader is a running Follow.
type reader struct {
	rig
	mu      sync.Mutex
	batches []string
	number  uint64
	err     error
}

func (r rig) follow(from uint64) *reader {
	rd := &reader{rig: r}
	var running sync.WaitGroup
	r.t.Cleanup(running.Wait)
	running.Go(func() {
		err := r.Follow(r.t.Context(), from, func(number uint64, parts [][]byte) error {
			rd.mu.Lock()
			defer rd.mu.Unlock()
			if number <= rd.number {
				r.t.Errorf("number %d after %d", number, rd.number)
			}
			if rd.number = number; len(parts) > 0 && bytes.HasSuffix(parts[0], []byte(" restored")) { // history.Loss
				rd.batches = append(rd.batches, "(loss)")
			} else if len(parts) > 0 {
				rd.batches = append(rd.batches, string(bytes.Join(parts, []byte(" "))))
			}
			return nil
		})
		rd.mu.Lock()
		defer rd.mu.Unlock()
		rd.err = err
	})
	return rd
}

// reach waits until Follow has delivered number, or has ended.
func (r *reader) reach(number uint64) (batches []string, err error) {
	r.t.Helper()
	poll.Until(r.t, "the follower has caught up or ended", func() bool {
		r.mu.Lock()
		defer r.mu.Unlock()
		batches, err = r.batches, r.err
		return r.number >= number || err != nil
	})
	return batches, err
}

func (r *reader) expect(want ...string) {
	r.t.Helper()
	if got, err := r.reach(r.state().Last); err != nil || !slices.Equal(got, want) {
		r.t.Fatalf("followed %.40q with error %v, want %.40q", got, err, want)
	}
}

func (r *reader) expectEnd(want error) {
	r.t.Helper()
	if _, err := r.reach(1 << 63); !errors.Is(err, want) {
		r.t.Fatalf("Follow returned %v, want %v", err, want)
	}
}
