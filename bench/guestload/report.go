package guestload

import (
	"errors"
	"fmt"
	"runtime"
	"strconv"
	"strings"
)

// maxGrowth is how much more each connection or delivery may cost than at the
// previous size.
const maxGrowth = 1.5

const method = `# A large node in a guest

Linux %s under QEMU's software emulation, with one Westmere CPU; %s.
The relay and its clients share that CPU and meet on real sockets, on the guest's loopback.

The relay has the preset large-node, %d loops, a delay of %v and a SQLite history, whose
files are in memory. %d fleets have a token and %d agents each. Of 100 WebSocket consumers,
50 follow an agent, 25 a silent session of their own, 24 their fleet's questions and one its
every event. None offers compression. At each size the agents publish %s events at %s a
second, and then two questions in each fleet. Each delivery is checked.
TLS is 1.3 with an ECDSA certificate, and P-256 as the cheapest key exchange.

Costs are the relay's instructions, those in the kernel included. They are no times: a cache
miss costs nothing here. Set-up includes the pings to earlier consumers meanwhile.
Memory is what the consumers and events add to a relay that has only its agents.
`

// row is one line of a table.
type row struct {
	name   string
	value  func(step) float64 // 0 if it was not measured
	unit   string             // of a thousand
	linear bool               // the value must not grow with the size
}

var rows = []row{
	{"resident memory, each", func(s step) float64 { return s.each(s.Resident) }, " KB", false},
	{"its peak, each", func(s step) float64 { return s.each(s.Peak) }, " KB", false},
	{"live heap, each", func(s step) float64 { return s.each(s.Heap) }, " KB", true},
	{"kernel's slab, each end", func(s step) float64 { return s.each(s.Slab) / 2 }, " KB", false},
	{"set-up, each", func(s step) float64 { return s.SetUp }, "k", true},
	{"steady flow, each delivery", func(s step) float64 { return s.Flow }, "k", true},
	{"questions, each delivery", func(s step) float64 { return s.Question }, "k", true},
	{"`/metrics`, each", func(s step) float64 { return s.MetricsPage }, "k", true},
	{"`/consumers`, each", func(s step) float64 { return s.ConsumersPage }, "k", true},
	{"shutdown, each", func(s step) float64 { return s.Shutdown }, "k", false},
}

func (s step) each(bytes int64) float64 { return float64(bytes) / float64(s.Consumers) }

// results are the tables so far.
type results struct {
	kernel string
	tables []*table
}

func (r *results) markdown() []byte {
	text := fmt.Appendf(nil, method, r.kernel, runtime.Version(), loops, delay, fleets, agentsPerFleet, grouped(flowEvents), grouped(flowRate))
	for _, t := range r.tables {
		text = t.appendMarkdown(text)
	}
	return text
}

// table has the finished sizes of a form.
type table struct {
	form  Form
	steps []step
}

// add adds a step, or replaces the last one if that has the same size.
func (t *table) add(s step) {
	if last := len(t.steps) - 1; last >= 0 && t.steps[last].Consumers == s.Consumers {
		t.steps = t.steps[:last]
	}
	t.steps = append(t.steps, s)
}

func (t *table) appendMarkdown(text []byte) []byte {
	line := func(name string, cell func(step) string) {
		text = fmt.Appendf(text, "| %s |", name)
		for _, s := range t.steps {
			text = fmt.Appendf(text, " %s |", cell(s))
		}
		text = append(text, '\n')
	}
	text = fmt.Appendf(text, "\n## %s\n\n", t.form.title())
	line("Consumers", func(s step) string { return grouped(int64(s.Consumers)) })
	text = fmt.Appendf(text, "|---|%s\n", strings.Repeat("--:|", len(t.steps)))
	for _, r := range rows {
		line(r.name, func(s step) string {
			if r.value(s) == 0 {
				return ""
			}
			return fmt.Sprintf("%.1f%s", r.value(s)/1000, r.unit)
		})
	}
	line("deliveries, none lost", func(s step) string { return grouped(s.Deliveries) })
	if t.steps[len(t.steps)-1].Shutdown == 0 {
		text = fmt.Appendf(text, "\nThe run did not reach its end, a shutdown with %s consumers.\n", grouped(int64(t.form.largest())))
	}
	return text
}

// checkGrowth names each cost that grows faster than linearly.
func (t *table) checkGrowth() error {
	var faults []error
	for i := 1; i < len(t.steps); i++ {
		small, large := t.steps[i-1], t.steps[i]
		for _, r := range rows {
			ratio := r.value(large) / r.value(small)
			if r.linear && ratio > maxGrowth {
				faults = append(faults, fmt.Errorf("%s: %s: %.1f times as much at %d consumers as at %d",
					t.form.title(), r.name, ratio, large.Consumers, small.Consumers))
			}
		}
	}
	return errors.Join(faults...)
}

// grouped formats n with commas.
func grouped(n int64) string {
	if n < 1000 {
		return strconv.FormatInt(n, 10)
	}
	return fmt.Sprintf("%s,%03d", grouped(n/1000), n%1000)
}
