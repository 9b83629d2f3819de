package scenario

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/sluice-relay/sluice/bench/harness"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

const (
	wholeBuffers = "/stream?from=all&live=0"
	wholeLog     = "/stream?cursor=start&live=0"
)

// lookUpSessions asks for the last 100 events of sessions from all over the log.
func lookUpSessions(ctx context.Context, relay *harness.Relay, sheet *harness.Sheet) error {
	names, events, err := sessionsInLog(ctx, relay.Addr)
	if err != nil {
		return err
	}
	sheet.Add("the log", "holds", "%d events of %d sessions", events, len(names))
	const samples = 500
	var millis, kib []float64
	for some := range slices.Chunk(names, len(names)/samples+1) {
		before, start := bytesRead(relay.PID()), time.Now()
		res, err := relaytest.Get(relay.Addr, "/sessions/events?last=100&session="+url.QueryEscape(some[0]), loadTimeout)
		if err != nil {
			return err
		}
		millis, kib = append(millis, 1000*time.Since(start).Seconds()), append(kib, (bytesRead(relay.PID())-before)/1024)
		if !bytes.Contains(res.Body, []byte(`"events":[{`)) {
			return fmt.Errorf("%w: the events of %s: %d %.200s", ErrFailed, some[0], res.Status, res.Body)
		}
	}
	name := fmt.Sprintf("the last 100 events of %d sessions", len(millis))
	sheet.Add(name, "time", "median %.1f ms, most %.1f ms", harness.Median(millis), slices.Max(millis))
	sheet.Add(name, "read from files", "median %.0f KiB, most %.0f KiB", harness.Median(kib), slices.Max(kib))
	return nil
}

// sessionsInLog reads the whole log, and lists its sessions from the oldest on.
func sessionsInLog(ctx context.Context, addr string) (names []string, events int, err error) {
	req, err := http.NewRequestWithContext(ctx, "GET", "http://"+addr+wholeLog, nil)
	if err != nil {
		return nil, 0, err
	}
	res, err := http.DefaultClient.Do(req)
	if err != nil {
		return nil, 0, err
	}
	defer func() { _ = res.Body.Close() }()
	lines, known := bufio.NewScanner(res.Body), map[string]bool{}
	for lines.Scan() {
		text, isData := bytes.CutPrefix(lines.Bytes(), []byte("data: "))
		if !isData {
			continue
		}
		var e struct{ Session string }
		if json.Unmarshal(text, &e) != nil || e.Session == "" {
			return nil, 0, fmt.Errorf("%w: not a stored event: %.200s", ErrFailed, text)
		}
		events++
		if !known[e.Session] {
			names, known[e.Session] = append(names, e.Session), true
		}
	}
	if events == 0 {
		return nil, 0, fmt.Errorf("%w: GET %s: %s, no events", ErrFailed, wholeLog, res.Status)
	}
	return names, events, lines.Err()
}

// bytesRead returns how much a process has read with system calls, or 0 if the
// kernel does not count it.
func bytesRead(pid int) (n float64) {
	text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/io", pid))
	_, _ = fmt.Sscanf(string(text), "rchar: %f", &n)
	return n
}

// replay counts the events of a finite stream. It does not parse them, so that
// the relay sets the pace.
func replay(ctx context.Context, addr, target string) (events int, err error) {
	c, err := new(net.Dialer).DialContext(ctx, "tcp", addr)
	if err != nil {
		return 0, err
	}
	defer func() { _ = c.Close() }()
	defer context.AfterFunc(ctx, func() { _ = c.Close() })()
	mark, end := []byte("data: {"), []byte("\n0\r\n\r\n") // of equal length
	_, err = fmt.Fprintf(c, "GET %s HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n", target)
	for buf, kept := make([]byte, 256<<10), 0; err == nil; {
		_ = c.SetReadDeadline(time.Now().Add(loadTimeout))
		var n int
		n, err = c.Read(buf[kept:])
		text := buf[:kept+n]
		events += bytes.Count(text, mark)
		if bytes.HasSuffix(text, end) {
			return events, nil
		}
		kept = copy(buf, text[max(len(text)-len(mark)+1, 0):])
	}
	return events, fmt.Errorf("GET %s: %w", target, err)
}

// catchUp compares reading the log from a cursor with replaying the buffers.
func (h HistoryCost) catchUp(ctx context.Context, relay *harness.Relay, sheet *harness.Sheet) error {
	var micros pairFigures
	rates, err := h.alternate(func(side int) (float64, error) {
		var events int
		start := time.Now()
		cpu, err := harness.CPUDuring(relay.PID(), func() (err error) {
			events, err = replay(ctx, relay.Addr, []string{wholeBuffers, wholeLog}[side])
			return err
		})
		micros[side] = append(micros[side], cpu.Seconds()*1e6/float64(events))
		return float64(events) / time.Since(start).Seconds(), err
	})
	if err == nil {
		sheet.Add("catching up, unfiltered", "events per second, log / buffers", "%s", rates.format("%.0f / %.0f, ratio %s", quotient))
		sheet.Add("catching up, unfiltered", "CPU per event, log / buffers", "%s", micros.warm().format("%.2f / %.2f us, ratio %s", quotient))
	}
	return err
}

// disturb compares live delivery with and without readers that catch up.
func (h HistoryCost) disturb(ctx context.Context, relay *harness.Relay, sheet *harness.Sheet) error {
	var cores pairFigures
	p99, err := h.alternate(func(side int) (millis float64, err error) {
		reading, stop := context.WithCancel(ctx)
		var readers sync.WaitGroup
		failures := make([]error, side*h.Log.Readers)
		for i := range failures {
			readers.Go(func() {
				for reading.Err() == nil && failures[i] == nil {
					if _, err := replay(reading, relay.Addr, wholeLog); reading.Err() == nil {
						failures[i] = err
					}
				}
			})
		}
		start := time.Now()
		cpu, err := harness.CPUDuring(relay.PID(), func() error {
			out, err := TokenHerd{Live: h.Log.Readers, Window: h.Log.Window}.runLive(ctx, relay.Addr, nil)
			if err == nil && out.Lost+out.ConnsLost > 0 {
				err = fmt.Errorf("%w: %d deliveries and %d live consumers were lost", ErrFailed, out.Lost, out.ConnsLost)
			}
			if err == nil {
				millis = 1000 * out.Latency.Quantile(0.99).Seconds()
			}
			return err
		})
		cores[side] = append(cores[side], cpu.Seconds()/time.Since(start).Seconds())
		stop()
		readers.Wait()
		return millis, errors.Join(append(failures, err)...)
	})
	if err == nil {
		name := fmt.Sprintf("%d live consumers, %d readers of the log", h.Log.Readers, h.Log.Readers)
		sheet.Add(name, "live p99, with readers - without", "%s", p99.format("%.1f - %.1f ms, difference %s", difference))
		sheet.Add(name, "cores in use, with readers - without",
			"%s", cores.warm().format("%.2f - %.2f, difference %s", difference))
	}
	return err
}
