package restartload

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"time"

	"github.com/sluice-relay/sluice/bench/harness"
	"github.com/sluice-relay/sluice/internal/lib/units"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// heldSamples returns the samples that the running relay has not trimmed: at least one.
func heldSamples(l *storedLog, samples []sample) ([]sample, error) {
	s, err := relaytest.OpenStream(l.relay.Addr, "/stream?cursor=start&live=0", relaytest.StreamOptions{})
	if err != nil {
		return nil, err
	}
	defer func() { _ = s.Close() }()
	for {
		block, err := s.Next(requestTimeout)
		if err != nil {
			return nil, fmt.Errorf("reading the oldest event: %w", err)
		}
		var oldest sample
		if json.Unmarshal([]byte(block.Data), &oldest) != nil || oldest.Session == "" {
			continue
		}
		i := slices.IndexFunc(samples, func(e sample) bool { return e.Time.After(oldest.Time) })
		if i < 0 {
			return nil, errors.New("later runs have replaced all the events of this log; remove it")
		}
		return samples[i:], nil
	}
}

// lookUp asks the running relay once for each session, the oldest first.
func (b *bench) lookUp(l *storedLog, samples []sample) error {
	held, err := heldSamples(l, samples)
	if err != nil {
		return err
	}
	name := "the last 100 events, at " + units.FormatSize(l.bytes)
	var millis []float64
	for _, e := range held {
		took, _, err := lastEvents(l, e.Session)
		if err != nil {
			return err
		}
		millis = append(millis, took)
	}
	b.sheet.Add(name, fmt.Sprintf("%d sessions from all over the log", len(millis)),
		"median %.1f ms, most %.1f ms, the oldest %.1f ms", harness.Median(millis), slices.Max(millis), millis[0])
	for _, events := range sparseEvents {
		took, got, err := lastEvents(l, sparseName(events))
		if err != nil {
			return err
		}
		b.sheet.Add(name, fmt.Sprintf("a session with up to %d events spread over the log", events), "%.1f ms for %d events", took, got)
	}
	return nil
}

func lastEvents(l *storedLog, session string) (millis float64, events int, _ error) {
	began := time.Now()
	res, err := relaytest.Get(l.relay.Addr, "/sessions/events?last=100&session="+url.QueryEscape(session), requestTimeout)
	millis = 1000 * time.Since(began).Seconds()
	if err != nil {
		return 0, 0, err
	}
	var answer struct{ Events []json.RawMessage }
	if res.Status != http.StatusOK || json.Unmarshal(res.Body, &answer) != nil || len(answer.Events) == 0 {
		return 0, 0, fmt.Errorf("no events of %s: %d %.200s", session, res.Status, res.Body)
	}
	return millis, len(answer.Events), nil
}
