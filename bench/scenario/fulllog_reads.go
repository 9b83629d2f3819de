package scenario

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/sluice-relay/sluice/bench/restartload"
	"github.com/sluice-relay/sluice/bench/results"
	"github.com/sluice-relay/sluice/bench/runner"
	"github.com/sluice-relay/sluice/bench/server"
)

const (
	wholeBuffers = "/stream?from=all&live=0"
	wholeLog     = "/stream?cursor=start&live=0"
)

// openReads describes the log and looks up sessions. Its Play measures catching up and live delivery.
func (l FullLog) openReads(ctx context.Context, t *runner.Trial) (runner.Play, error) {
	const samples = 500
	stopChecked(t)
	if _, err := restartload.AwaitReady(ctx, t.Server); err != nil {
		return nil, err
	}
	index, err := t.Server.Metric("sluice_index_bytes")
	if err != nil {
		return nil, err
	}
	names, events, err := sessionsInLog(ctx, t.Server.Addr)
	if err != nil {
		return nil, err
	}
	t.Record(logContents, restartload.Events.Of(float64(events)), restartload.Sessions.Of(float64(len(names))), indexShareOfLog.Of(index/float64(l.Bytes)))
	var sampled []string
	for some := range slices.Chunk(names, len(names)/samples+1) {
		sampled = append(sampled, some[0])
	}
	return func(ctx context.Context) error {
		return errors.Join(
			t.Measure(fromBuffers, func() ([]results.Value, error) { return measureReplay(ctx, t.Server, wholeBuffers) }),
			t.Measure(fromLog, func() ([]results.Value, error) { return measureReplay(ctx, t.Server, wholeLog) }),
			t.Measure(withoutReaders, func() ([]results.Value, error) { return l.measureLive(ctx, t.Server, 0) }),
			t.Measure(withReaders, func() ([]results.Value, error) { return l.measureLive(ctx, t.Server, l.Readers) }))
	}, restartload.LookUp(t, logLookups, sampled)
}

// sessionsInLog reads the whole log, and lists its sessions from the oldest on.
func sessionsInLog(ctx context.Context, addr string) (names []string, events int, err error) {
	body, err := get(ctx, "http://"+addr+wholeLog)
	if err != nil {
		return nil, 0, err
	}
	defer func() { _ = body.Close() }()
	lines, known := bufio.NewScanner(body), map[string]bool{}
	for lines.Scan() {
		text, isData := bytes.CutPrefix(lines.Bytes(), []byte("data: "))
		if !isData {
			continue
		}
		var e struct{ Session string }
		if json.Unmarshal(text, &e) != nil || e.Session == "" {
			return nil, 0, fmt.Errorf("not a stored event: %.200s", text)
		}
		events++
		if !known[e.Session] {
			names, known[e.Session] = append(names, e.Session), true
		}
	}
	if events == 0 {
		return nil, 0, fmt.Errorf("GET %s: no events", wholeLog)
	}
	return names, events, lines.Err()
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
		_ = c.SetReadDeadline(time.Now().Add(costTimeout))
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

func measureReplay(ctx context.Context, relay *server.Server, target string) ([]results.Value, error) {
	var events int
	start := time.Now()
	cpu, err := relay.CPUDuring(func() (err error) {
		events, err = replay(ctx, relay.Addr, target)
		return err
	})
	return []results.Value{
		results.EventsPerSecond.Of(float64(events) / time.Since(start).Seconds()), results.CPUPerEvent.Of(float64(cpu) / float64(events)),
	}, err
}

// measureLive measures live delivery while that many readers read the whole log again and again.
func (l FullLog) measureLive(ctx context.Context, relay *server.Server, readers int) ([]results.Value, error) {
	reading, stop := context.WithCancel(ctx)
	var all sync.WaitGroup
	failures := make([]error, readers)
	for i := range failures {
		all.Go(func() {
			for reading.Err() == nil && failures[i] == nil {
				if _, err := replay(reading, relay.Addr, wholeLog); reading.Err() == nil {
					failures[i] = err
				}
			}
		})
	}
	var p99 time.Duration
	start := time.Now()
	cpu, err := relay.CPUDuring(func() (err error) {
		p99, err = liveP99(ctx, relay.Addr, l.Readers, l.Window, nil)
		return err
	})
	cores := cpu.Seconds() / time.Since(start).Seconds()
	stop()
	all.Wait()
	return []results.Value{results.P99.Time(p99), results.Cores.Of(cores)}, errors.Join(append(failures, err)...)
}
