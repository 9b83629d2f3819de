package process

import (
	"bytes"
	"fmt"
	"os"
	"strconv"
	"strings"

	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// Metric reads one metric that has no labels.
func (r *Relay) Metric(name string) (float64, error) {
	page, err := r.Page("/metrics")
	if err != nil {
		return 0, err
	}
	return MetricIn(page, name)
}

// MetricIn is like Metric for a page of metrics that was read before.
func MetricIn(page []byte, name string) (float64, error) {
	for line := range bytes.Lines(page) {
		if rest, ok := bytes.CutPrefix(line, []byte(name+" ")); ok {
			return strconv.ParseFloat(string(bytes.TrimSpace(rest)), 64)
		}
	}
	return 0, fmt.Errorf("process: no metric %s", name)
}

// Collect makes the relay collect its garbage, so that what is left is in use.
func (r *Relay) Collect() error {
	_, err := r.Page("/debug/pprof/heap?gc=1")
	return err
}

// Page returns a page of the admin listener, which must answer 200.
func (r *Relay) Page(path string) ([]byte, error) {
	res, err := relaytest.Get(r.Admin, path, patience)
	if err != nil {
		return nil, err
	}
	if res.Status != 200 {
		return nil, fmt.Errorf("process: %s answered %d %q", path, res.Status, res.Body)
	}
	return res.Body, nil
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
		return 0, 0, fmt.Errorf("process: no memory in /proc/%d/status", p.PID())
	}
	return now, peak, nil
}
