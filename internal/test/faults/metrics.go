package faults

import (
	"bytes"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/sluice-relay/sluice/internal/test/relaytest"
)

// adminTimeout bounds an admin request. It only expires when something is
// wrong.
const adminTimeout = 60 * time.Second

// Metric reads one metric that has no labels.
func (p *Process) Metric(name string) (float64, error) {
	page, err := p.page("/metrics")
	if err != nil {
		return 0, err
	}
	return metric(page, name)
}

func metric(page []byte, name string) (float64, error) {
	for line := range bytes.Lines(page) {
		if rest, ok := bytes.CutPrefix(line, []byte(name+" ")); ok {
			return strconv.ParseFloat(string(bytes.TrimSpace(rest)), 64)
		}
	}
	return 0, fmt.Errorf("faults: no metric %s", name)
}

// Collect makes the relay collect its garbage, so that what is left is in use.
func (p *Process) Collect() error {
	_, err := p.page("/debug/pprof/heap?gc=1")
	return err
}

func (p *Process) page(path string) ([]byte, error) {
	r, err := Get(p.Admin, path, adminTimeout)
	if err != nil {
		return nil, err
	}
	if r.Status != 200 {
		return nil, fmt.Errorf("faults: %s answered %d %q", path, r.Status, r.Body)
	}
	return r.Body, nil
}

// Memory returns the current and peak resident memory in bytes.
func (p *Process) Memory() (now, peak int64, err error) {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", p.PID()))
	if err != nil {
		return 0, 0, err
	}
	for line := range strings.Lines(string(text)) {
		name, value, _ := strings.Cut(line, ":")
		at := map[string]*int64{"VmRSS": &now, "VmHWM": &peak}[name]
		if at == nil {
			continue
		}
		kib, err := strconv.ParseInt(strings.Fields(value)[0], 10, 64)
		if err != nil {
			return 0, 0, err
		}
		*at = kib << 10
	}
	if now == 0 || peak == 0 {
		return 0, 0, fmt.Errorf("faults: no memory in /proc/%d/status", p.PID())
	}
	return now, peak, nil
}

// Get asks addr for a path on a connection of its own.
func Get(addr, path string, timeout time.Duration) (*relaytest.Response, error) {
	return relaytest.Do(addr, "GET", "GET "+path+" HTTP/1.1\r\nHost: "+addr+"\r\nConnection: close\r\n\r\n", timeout)
}
