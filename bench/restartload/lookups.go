package restartload

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"slices"
	"time"

	"github.com/sluice-relay/sluice/bench/results"
	"github.com/sluice-relay/sluice/bench/runner"
	"github.com/sluice-relay/sluice/bench/server"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// heldSamples returns the samples that the running relay has not trimmed: at least one.
func heldSamples(relay *server.Server, samples []sample) ([]sample, error) {
	s, err := relaytest.OpenStream(relay.Addr, "/stream?cursor=start&live=0", relaytest.StreamOptions{})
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

// LookUp asks once for the last 100 events of each session, the oldest first, and records the cost.
func LookUp(t *runner.Trial, name string, sessions []string) error {
	var nanos, read []float64
	for _, session := range sessions {
		before := bytesRead(t.Server.PID())
		took, _, err := lastEvents(t.Server, session)
		if err != nil {
			return err
		}
		nanos, read = append(nanos, float64(took)), append(read, bytesRead(t.Server.PID())-before)
	}
	t.Record(name, Sessions.Of(float64(len(sessions))),
		results.P50.Of(results.Median(nanos)), results.Slowest.Of(slices.Max(nanos)), oldestLookup.Of(nanos[0]),
		medianRead.Of(results.Median(read)), mostRead.Of(slices.Max(read)))
	return nil
}

// lookUpSamples looks up the sampled sessions that the log still holds, and the sparse ones.
func lookUpSamples(t *runner.Trial, samples []sample) error {
	held, err := heldSamples(t.Server, samples)
	if err != nil {
		return err
	}
	var sessions []string
	for _, e := range held {
		sessions = append(sessions, e.Session)
	}
	if err := LookUp(t, "sessions from all over the log", sessions); err != nil {
		return err
	}
	for _, events := range sparseEvents {
		took, got, err := lastEvents(t.Server, sparseName(events))
		if err != nil {
			return err
		}
		t.Record(fmt.Sprintf("a session with up to %d events spread over the log", events), lookupTime.Time(took), Events.Of(float64(got)))
	}
	return nil
}

func lastEvents(relay *server.Server, session string) (took time.Duration, events int, _ error) {
	began := time.Now()
	res, err := relaytest.Get(relay.Addr, "/sessions/events?last=100&session="+url.QueryEscape(session), requestTimeout)
	took = time.Since(began)
	if err != nil {
		return 0, 0, err
	}
	var answer struct{ Events []json.RawMessage }
	if res.Status != http.StatusOK || json.Unmarshal(res.Body, &answer) != nil || len(answer.Events) == 0 {
		return 0, 0, fmt.Errorf("no events of %s: %d %.200s", session, res.Status, res.Body)
	}
	return took, len(answer.Events), nil
}

// bytesRead returns how much a process has read with system calls, or 0 if the
// kernel does not count it.
func bytesRead(pid int) (n float64) {
	text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/io", pid))
	_, _ = fmt.Sscanf(string(text), "rchar: %f", &n)
	return n
}
