package syncload

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/sluice-relay/sluice/bench/load"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// Latency is what a prober saw.
type Latency struct {
	P50, P99, Max time.Duration
	Events        int64
}

// probeRate is how many events per second a prober publishes.
const probeRate = 200

// Probe publishes AEP events at a steady rate, one per request, and receives
// them over SSE. It writes the latencies, from scheduled time to arrival, as
// JSON.
func Probe(ctx context.Context, addr string, d time.Duration, out io.Writer) error {
	session := fmt.Sprint("probe-", time.Now().UnixNano())
	stream, err := relaytest.OpenStream(addr, "/stream?filter="+url.QueryEscape(`{"session":"`+session+`"}`), relaytest.StreamOptions{})
	if err != nil {
		return err
	}
	defer stream.Close()
	if status := stream.Response.Status; status != http.StatusOK {
		return fmt.Errorf("%w: status %d", errStatus, status)
	}
	total := int(d.Seconds() * probeRate)
	began := time.Now().Add(100 * time.Millisecond)
	due := func(n int) time.Time { return began.Add(time.Duration(n) * time.Second / probeRate) }
	var h load.Histogram
	read := make(chan error, 1)
	go func() { read <- readEvents(stream.Next, total, func(n int) { h.Record(time.Since(due(n))) }) }()
	for n := range total {
		time.Sleep(time.Until(due(n)))
		if err := publish(ctx, addr, session, n); err != nil {
			return err
		}
	}
	if err := <-read; err != nil {
		return err
	}
	return json.NewEncoder(out).Encode(Latency{h.Quantile(0.5), h.Quantile(0.99), h.Max(), h.Count()})
}

func publish(ctx context.Context, addr, session string, n int) error {
	body := fmt.Sprintf(`{"aep":"0.1","id":"probe-%d","type":"run.started","time":"2026-01-01T00:00:00Z",`+
		`"source":"urn:bench:probe","agent":"probe","session":%q,"seq":%d}`, n, session, n)
	req, err := http.NewRequestWithContext(ctx, "POST", "http://"+addr+"/events", strings.NewReader(body))
	if err != nil {
		return err
	}
	req.Header.Set("AEP-Version", "0.1")
	req.Header.Set("Content-Type", "application/json")
	res, err := http.DefaultClient.Do(req)
	if err != nil {
		return err
	}
	defer func() { _ = res.Body.Close() }()
	if _, err := io.Copy(io.Discard, res.Body); err != nil {
		return err
	}
	if res.StatusCode != http.StatusAccepted {
		return fmt.Errorf("%w: %s", errStatus, res.Status)
	}
	return nil
}

// readEvents calls seen with each event's number. All must arrive once and in order.
func readEvents(next func(time.Duration) (relaytest.Block, error), total int, seen func(n int)) error {
	for n := 0; n < total; {
		block, err := next(answerTime)
		if err != nil {
			return err
		}
		if !block.IsEvent() {
			continue
		}
		if !strings.Contains(block.Data, fmt.Sprintf(`"id":"probe-%d"`, n)) {
			return fmt.Errorf("%w: event %d is due, not %.200s", errStatus, n, block.Data)
		}
		seen(n)
		n++
	}
	return nil
}
