package restartload

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/sluice-relay/sluice/bench/server"
	"github.com/sluice-relay/sluice/internal/aep/aepclient/demo/fleet"
)

const (
	// agents is the size of the fleet, and of the team that the report plans for.
	agents = 50
	// batchEvents is the size of a request. With one publisher, each is a batch.
	batchEvents = 100
	// chunkBatches is how many requests one relay gets before it is the other's turn.
	chunkBatches = 64
	// sampleCount is about how many of the demo's sessions are looked up.
	sampleCount = 500
)

// sparseEvents lists how many events each long-lived session spreads over a log.
var sparseEvents = []int64{2, 10, 100, 200, 1000}

func sparseName(events int64) string { return fmt.Sprint("sparse-", events) }

// sample is an event of the demo.
type sample struct {
	Session string
	Time    time.Time
	Before  int64 // how many events precede it
}

// contents describes what a source has produced.
type contents struct {
	Events, Sessions, Bytes int64
	Samples                 []sample
}

// source produces the requests that fill a log.
type source struct {
	contents
	fleet   *fleet.Fleet
	span    int64   // bytes over which samples and sparse sessions are spread; 0 for none
	written []int64 // events of each sparse session
}

func newSource(seed uint64, span int64) (*source, error) {
	f, err := fleet.New(fleet.Config{Seed: seed, Agents: agents, Rate: fleet.MaxRate, Start: time.Now()})
	return &source{fleet: f, span: span, written: make([]int64, len(sparseEvents))}, err
}

// batch returns the body of the next request.
func (s *source) batch() ([]byte, error) {
	body := make([]byte, 0, 64<<10)
	for range batchEvents {
		e, ok := s.fleet.Next()
		if !ok {
			return nil, errors.New("the demo has no more events")
		}
		if !bytes.Contains(e.Text, []byte(`"seq":`)) { // live only
			continue
		}
		if err := s.note(e.Text); err != nil {
			return nil, err
		}
		body = append(append(body, e.Text...), '\n')
	}
	s.Sessions += int64(bytes.Count(body, []byte(`"session.started"`)))
	for i, events := range sparseEvents {
		if s.span > 0 && s.Bytes >= s.written[i]*s.span/events {
			body = fmt.Appendf(body, `{"aep":"0.1","id":"e%d","type":"progress.status","time":%q,"source":"urn:bench:sparse",`+
				`"agent":"sparse","session":%q,"seq":%[1]d}`+"\n", s.written[i], time.Now().UTC().Format(time.RFC3339), sparseName(events))
			s.written[i]++
		}
	}
	return body, nil
}

// note counts an event, and takes it as a sample if one is due.
func (s *source) note(text []byte) error {
	s.Events++
	s.Bytes += int64(len(text))
	if s.span == 0 || s.Bytes < int64(len(s.Samples))*s.span/sampleCount {
		return nil
	}
	e := sample{Before: s.Events - 1}
	err := json.Unmarshal(text, &e)
	s.Samples = append(s.Samples, e)
	return err
}

// feed posts the same events to each relay until the source has produced that many
// bytes. The next chunk is generated meanwhile.
func (s *source) feed(ctx context.Context, total int64, relays ...*server.Server) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	chunks := make(chan [][]byte, 1)
	go func() {
		defer close(chunks)
		for s.Bytes < total && ctx.Err() == nil {
			var chunk [][]byte
			for s.Bytes < total && len(chunk) < chunkBatches {
				body, err := s.batch()
				if err != nil {
					cancel(err)
					return
				}
				chunk = append(chunk, body)
			}
			chunks <- chunk
		}
	}()
	// Whoever comes first shares the cores with the making of the next chunk, which costs it
	// about a tenth more CPU time. So the relays take turns at that.
	order := slices.Clone(relays)
	for chunk := range chunks {
		slices.Reverse(order)
		for _, relay := range order {
			if _, err := Post(ctx, relay, chunk, 1); err != nil {
				cancel(err)
			}
		}
	}
	return context.Cause(ctx)
}
