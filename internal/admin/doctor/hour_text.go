package doctor

import (
	"cmp"
	"fmt"
	"io"
	"math"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/sluice-relay/sluice/internal/lib/termsafe"
	"github.com/sluice-relay/sluice/internal/surface/adminapi"
)

const (
	trendWidth   = 30
	maxCellBytes = 400
)

// Text formats the report for a terminal or a ticket.
func (h *LastHour) Text() string {
	var out strings.Builder
	w := tabwriter.NewWriter(&out, 0, 0, 2, ' ', 0)
	writeRow(w, fmt.Sprintf("sluice %s at %s, %s (all times UTC)", h.Viewer.Version, h.Admin, formatTime(h.Now, time.DateTime)))
	if h.Viewer.NotReady != "" {
		writeRow(w, "Not ready: "+h.Viewer.NotReady)
	}
	if h.Hour == nil {
		writeRow(w, "Fleet "+h.Viewer.Fleet+" only: series and moments need a token that operates the whole relay.")
	} else {
		writeRow(w, "Running since "+formatTime(h.Hour.Started, time.DateTime))
		writeSeries(w, h.Hour)
		writeMoments(w, h.Hour.Moments)
	}
	for _, table := range h.Tables.Tables {
		writeTable(w, table)
	}
	_ = w.Flush() // a Builder does not fail
	return out.String()
}

// writeRow writes one line. All text passes through it, to be made printable.
func writeRow(w io.Writer, cells ...string) {
	for i, cell := range cells {
		cells[i] = termsafe.Replace(termsafe.Truncate(cell, maxCellBytes, "..."), '?')
	}
	_, _ = fmt.Fprintln(w, strings.Join(cells, "\t"))
}

func writeSeries(w io.Writer, hour *adminapi.Hour) {
	writeRow(w)
	times := hour.Times
	if len(times) == 0 {
		writeRow(w, "Series: no samples yet")
		return
	}
	last := len(times) - 1
	writeRow(w, "Series", "Now", "Peak", "At", "Limit", formatTime(times[0], time.TimeOnly)+" to "+formatTime(times[last], time.TimeOnly))
	zeros := 0
	for _, s := range hour.Series {
		if len(s.Values) != len(times) {
			continue
		}
		peak, limit := slices.Max(s.Values), "-"
		if peak <= 0 {
			zeros++
			continue
		}
		if s.Bound > 0 {
			limit = formatNumber(s.Bound, s.Unit)
		}
		writeRow(w, s.Plot+": "+s.Label, formatNumber(s.Values[last], s.Unit), formatNumber(peak, s.Unit),
			formatTime(times[slices.Index(s.Values, peak)], time.TimeOnly), limit, trend(times, s.Values, peak))
	}
	if zeros > 0 {
		writeRow(w, fmt.Sprintf("Series that stayed at zero: %d", zeros))
	}
}

// trend draws a sparkline from zero to peak. Each character covers the same time
// and shows its highest sample, so that a short peak stays visible.
func trend(times []int64, values []float64, peak float64) string {
	bars := []rune("_▁▂▃▄▅▆▇█")
	line := slices.Repeat(bars[:1], min(trendWidth, len(times)))
	span, from := max(times[len(times)-1]-times[0], 1), 0
	for i, value := range values {
		bar := bars[int(math.Ceil(max(value, 0)/peak*float64(len(bars)-1)))]
		to := min(max(int((times[i]-times[0])*int64(len(line))/span), 0), len(line)-1)
		for at := min(from, to); at <= to; at++ { // a sample covers the time since the last
			line[at] = max(line[at], bar)
		}
		from = to + 1
	}
	return string(line)
}

func writeMoments(w io.Writer, moments []adminapi.Moment) {
	writeHeading(w, "Notable moments", len(moments), 0)
	for _, m := range moments {
		writeRow(w, "", formatTime(m.Time, time.TimeOnly), m.Kind, m.Text)
	}
}

func writeHeading(w io.Writer, title string, rows, total int) {
	switch {
	case rows == 0:
		title += ": none"
	case total > rows:
		title += fmt.Sprintf(" (%d of %d)", rows, total)
	}
	writeRow(w)
	writeRow(w, title)
}

func writeTable(w io.Writer, table adminapi.Table) {
	writeHeading(w, table.Title, len(table.Rows), table.Total)
	if table.Note != "" {
		writeRow(w, "  "+table.Note)
	}
	if len(table.Rows) == 0 {
		return
	}
	cells := []string{""}
	for _, column := range table.Columns {
		cells = append(cells, column.Label)
	}
	writeRow(w, cells...)
	for _, row := range table.Rows {
		cells = cells[:1]
		for i := range min(len(row.Cells), len(table.Columns)) {
			text, _ := row.Cells[i].(string)
			if number, is := row.Cells[i].(float64); is {
				text = formatNumber(number, table.Columns[i].Unit)
			}
			cells = append(cells, cmp.Or(text, "-"))
		}
		writeLines(w, cells)
	}
}

// writeLines writes a row whose cells may have several lines. It empties cells.
func writeLines(w io.Writer, cells []string) {
	line := make([]string, len(cells))
	for slices.Max(cells) != "" {
		for i := range cells {
			line[i], cells[i], _ = strings.Cut(cells[i], "\n")
		}
		writeRow(w, line...)
	}
}

func formatNumber(v float64, unit adminapi.Unit) string {
	switch unit {
	case adminapi.PerSecond:
		return rounded(v) + "/s"
	case adminapi.Bytes:
		names := []string{"B", "KiB", "MiB", "GiB", "TiB"}
		for ; v >= 1024 && len(names) > 1; v /= 1024 {
			names = names[1:]
		}
		return rounded(v) + " " + names[0]
	case adminapi.BytesPerSecond:
		return formatNumber(v, adminapi.Bytes) + "/s"
	case adminapi.Seconds:
		if v > 0 && v < 1 {
			return rounded(1000*v) + " ms"
		}
		return rounded(v) + " s"
	case adminapi.Ratio:
		return rounded(100*v) + " %"
	case adminapi.Time:
		return formatTime(int64(v), time.DateTime)
	default:
		return rounded(v)
	}
}

// rounded keeps three significant digits, and all digits before the point.
func rounded(v float64) string {
	if math.Abs(v) >= 100 {
		return strconv.FormatFloat(v, 'f', 0, 64)
	}
	return strconv.FormatFloat(v, 'g', 3, 64)
}

func formatTime(millis int64, layout string) string {
	if millis == 0 {
		return "-"
	}
	return time.UnixMilli(millis).UTC().Format(layout)
}
