package harness

import (
	"fmt"
	"io"
	"slices"

	"github.com/sluice-relay/sluice/bench/report"
)

// Sheet collects a suite's figures in a Markdown table.
type Sheet struct {
	Progress io.Writer // receives a line for each step and row

	rows     []byte
	lastLoad string
}

// Logf writes a line of progress.
func (s *Sheet) Logf(format string, args ...any) {
	_, _ = fmt.Fprintf(s.Progress, format+"\n", args...)
}

// Add appends a row. Consecutive rows of the same load name it only once.
func (s *Sheet) Add(load, measure, format string, args ...any) {
	value := fmt.Sprintf(format, args...)
	s.Logf("%s: %s %s", load, measure, value)
	if load == s.lastLoad {
		load = ""
	} else {
		s.lastLoad = load
	}
	s.rows = fmt.Appendf(s.rows, "| %s | %s | %s |\n", load, measure, value)
}

// WriteReport writes the title, the machine, a note on the method and the table.
func (s *Sheet) WriteReport(out io.Writer, title, method string) error {
	_, err := fmt.Fprintf(out, "# %s\n\n%s. %s\n\n| Load | Measure | Value |\n|---|---|---|\n%s",
		title, report.Describe(), method, s.rows)
	return err
}

// Median returns the upper median of values, or 0 if there are none.
func Median(values []float64) float64 {
	if len(values) == 0 {
		return 0
	}
	return slices.Sorted(slices.Values(values))[len(values)/2]
}

// Spread formats the median and the range of ratios.
func Spread(ratios []float64) string {
	if len(ratios) == 0 {
		return "not measured"
	}
	return fmt.Sprintf("%.3f (%.3f to %.3f)", Median(ratios), slices.Min(ratios), slices.Max(ratios))
}
