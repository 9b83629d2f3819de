package publish

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
)

// AEP-0003, section 3.2: a relay may answer a batch with a report per line.
func TestMultiStatusReport(t *testing.T) {
	f := func(name, frame, separator, good, bad string, requests int64) {
		t.Helper()
		k := newFake(t, func(w http.ResponseWriter, _ int, lines []string) {
			var entries []string
			status := http.StatusAccepted
			for i, line := range lines {
				entry := good
				if line == "2" || line == "4" {
					entry, status = bad, http.StatusMultiStatus
				}
				if entry != "" {
					entries = append(entries, strings.NewReplacer("$0", fmt.Sprint(i), "$1", fmt.Sprint(i+1)).Replace(entry))
				}
			}
			w.WriteHeader(status)
			fmt.Fprintf(w, frame, strings.Join(entries, separator))
		})
		var l log
		o := l.options()
		o.Linger = patience // one batch
		stats, err := Run(t.Context(), relayAt(t, k.URL, ""), joined(numbers(5)...), o)
		if err != nil || stats.Events != 3 || !slices.Equal(l.lines(), []int64{2, 4}) ||
			!strings.Contains(l.refusals[0].Reason, "why") || requests > 0 && stats.Requests != requests {
			t.Errorf("%s: %+v, %v, %v", name, stats, l.refusals, err)
		}
		o.Strict = true
		if _, err := Run(t.Context(), relayAt(t, k.URL, ""), joined(numbers(5)...), o); !errors.Is(err, ErrRefusedLine) {
			t.Errorf("%s, strict: %v", name, err)
		}
	}
	f("all lines", `{"results":[%s]}`, ",", `{"line":$0,"status":202}`, `{"line":$0,"status":400,"detail":"why"}`, 1)
	f("counted from 1", `[%s]`, ",", `{"line":$1,"ok":true}`, `{"line":$1,"ok":false,"error":"why"}`, 1)
	f("in order", "%s\n", "\n", `{"status":"accepted"}`, `{"status":"rejected","message":"why"}`, 1)
	f("failures only", `{"accepted":3,"errors":[%s]}`, ",", "", `{"index":$0,"detail":"why"}`, 1)
	f("long", `[%s]`, ","+strings.Repeat(" ", 40<<10), `{"status":202}`, `{"error":"why"}`, 1)
	f("lines out of range", `[%s]`, ",", "", `{"line":99,"error":"why"}`, 0)
	f("unknown format", `%s`, " ", "fine", "why", 0)
}

func TestMultiStatusReportAsksToRetry(t *testing.T) {
	k := newFake(t, func(w http.ResponseWriter, number int, _ []string) {
		w.WriteHeader(http.StatusMultiStatus)
		fmt.Fprintf(w, `[{"status":%d}]`, []int{503, 202}[number])
	})
	if stats, err := Run(t.Context(), relayAt(t, k.URL, ""), joined("1"), Options{}); err != nil || stats.Events != 1 || stats.Retries != 1 {
		t.Errorf("%+v, %v", stats, err)
	}
}
