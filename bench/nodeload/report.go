package nodeload

import (
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/sluice-relay/sluice/bench/report"
)

// Sizes are the numbers of consumers of a full run.
var Sizes = []int{10_000, 100_000, 1_000_000}

// sizeStep is the least number of consumers that has the fleet's proportions.
const sizeStep = 200

const method = `Simulated sockets: no system calls, no kernel memory and no reactor. One loop
serves all consumers, over WebSocket with a delay of 250 ms: 60 % follow a session,
38 % a team, 1.5 % all questions and 0.5 % everything. Times are CPU time. Each step
shows its total, and after the slash its longest turn.`

// CheckSize returns an error unless Run accepts that number of consumers.
func CheckSize(consumers int) error {
	if consumers <= 0 || consumers%sizeStep != 0 || consumers > 10_000_000 {
		return fmt.Errorf("%d is not a multiple of %d from %[2]d to 10000000", consumers, sizeStep)
	}
	return nil
}

// Run measures a node of each size, and writes a Markdown table to out.
func Run(ctx context.Context, sizes []int, out, progress io.Writer) error {
	var results []result
	for _, n := range sizes {
		if err := CheckSize(n); err != nil {
			return err
		}
		fmt.Fprintf(progress, "simulating %d consumers\n", n)
		r, err := measure(ctx, n)
		if err != nil {
			return err
		}
		results = append(results, r)
	}
	_, err := fmt.Fprintf(out, "# A large node (simulated)\n\n%s\n\n%s\n\n%s", report.Describe(), method, table(results))
	return err
}

func table(results []result) string {
	var b strings.Builder
	row := func(name string, cell func(r result) string) {
		b.WriteString("| " + name)
		for _, r := range results {
			b.WriteString(" | " + cell(r))
		}
		b.WriteString(" |\n")
	}
	row("Consumers (simulated)", func(r result) string { return fmt.Sprint(r.consumers) })
	b.WriteString("|---|" + strings.Repeat("--:|", len(results)) + "\n")
	row("heap for each", func(r result) string { return fmt.Sprintf("%d B", r.heapBytes/int64(r.consumers)) })
	row("idle, share of a core: heartbeats, timers and samples", func(r result) string { return fmt.Sprintf("%.2f %%", 100*r.idleLoop) })
	row("idle, share of a core: garbage collection", func(r result) string { return fmt.Sprintf("%.2f %%", 100*r.idleCollector) })
	for i, p := range phases {
		row(p.name, func(r result) string { return timeText(r.phases[i].total) + " / " + timeText(r.phases[i].longest) })
	}
	return b.String()
}

func timeText(d time.Duration) string {
	switch ms := d.Seconds() * 1000; {
	case ms < 10:
		return fmt.Sprintf("%.1f ms", ms)
	case ms < 1000:
		return fmt.Sprintf("%.0f ms", ms)
	}
	return fmt.Sprintf("%.1f s", d.Seconds())
}
