//go:build linux

package load

import (
	"bufio"
	"crypto/tls"
	"fmt"
	"net"
	"strings"
	"sync"
	"time"
)

type ProberOutcome struct {
	Latency *Histogram // of answers 2xx, from the intended time of the request
	Failed  int64      // probes without an answer 2xx
	Err     error      // of the last failed probe
}

// Prober polls a path, such as /healthz while a herd connects, over a new
// connection each time. It is open-loop: no probe waits for an earlier one, and
// latency counts from the scheduled time. The timeout bounds how many overlap.
type Prober struct {
	addr, path        string
	tls               *tls.Config
	interval, timeout time.Duration
	stop, done        chan struct{}
	mu                sync.Mutex
	outcome           ProberOutcome // guarded by mu until done
}

// StartProber begins to GET path from addr (HOST:PORT) every interval, each
// probe with a timeout. config is as Options.TLS. The caller must Stop it.
func StartProber(addr string, config *tls.Config, path string, interval, timeout time.Duration) *Prober {
	p := &Prober{
		addr: addr, tls: config, path: path, interval: max(interval, time.Millisecond), timeout: timeout,
		stop: make(chan struct{}), done: make(chan struct{}),
		outcome: ProberOutcome{Latency: new(Histogram)},
	}
	go p.probeAll()
	return p
}

// Stop ends the prober, waits for probes in progress, and returns what was
// found. Call it once.
func (p *Prober) Stop() ProberOutcome {
	close(p.stop)
	<-p.done
	return p.outcome
}

func (p *Prober) probeAll() {
	defer close(p.done)
	var probes sync.WaitGroup
	defer probes.Wait()
	for intended := time.Now(); ; intended = intended.Add(p.interval) {
		select {
		case <-p.stop:
			return
		case <-time.After(time.Until(intended)):
		}
		probes.Go(func() { p.record(intended, p.probe()) })
	}
}

func (p *Prober) record(intended time.Time, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if err != nil {
		p.outcome.Failed++
		p.outcome.Err = err
		return
	}
	p.outcome.Latency.Record(time.Since(intended))
}

func (p *Prober) probe() error {
	tcp, err := net.DialTimeout("tcp4", p.addr, p.timeout)
	if err != nil {
		return fmt.Errorf("load: probe: %w", err)
	}
	defer func() {
		_ = tcp.(*net.TCPConn).SetLinger(0)
		_ = tcp.Close()
	}()
	nc := tcp
	if p.tls != nil {
		nc = tls.Client(tcp, p.tls)
	}
	_ = nc.SetDeadline(time.Now().Add(p.timeout))
	if _, err := fmt.Fprintf(nc, "GET %s HTTP/1.1\r\nHost: %s\r\nConnection: close\r\n\r\n", p.path, p.addr); err != nil {
		return fmt.Errorf("load: probe: %w", err)
	}
	line, err := bufio.NewReader(nc).ReadString('\n')
	if err != nil {
		return fmt.Errorf("load: probe: %w after %q", err, line)
	}
	if status := statusOf([]byte(strings.TrimSpace(line))); status < 200 || status > 299 {
		return fmt.Errorf("load: probe: %q", excerpt([]byte(line)))
	}
	return nil
}
