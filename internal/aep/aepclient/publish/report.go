package publish

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/sluice-relay/sluice/internal/client"
)

// maxReportBytes is how much of a 207 report is read.
const maxReportBytes = 8 << 20

// lineResult is an entry of a 207 report. AEP-0003, section 3.2, allows such a
// report and gives it no format, so the usual spellings are all read.
type lineResult struct {
	Line, Index             *int
	Status                  any // an HTTP status or a word
	OK, Accepted            *bool
	Error                   string
	Detail, Message, Reason string
}

// judgeReport reads a 207 answer to n lines. A report that cannot be matched to
// the lines is unclear, so that they are sent again in smaller requests.
func judgeReport(body []byte, n int) (answer, error) {
	unreadable := answer{verdict: unclear, reason: "may not have been accepted, the 207 report is unclear: " + client.Clean(string(body))}
	results, failuresOnly := readReport(body)
	if results == nil {
		return unreadable, nil
	}
	// Lines count from 0, unless a full report shows otherwise.
	first := 0
	if len(results) == n && !slices.ContainsFunc(results, func(r lineResult) bool { return r.line(0) == 0 }) {
		first = 1
	}
	a := answer{verdict: reported, failures: map[int]string{}}
	for i, r := range results {
		line := r.line(-1) - first
		if len(results) == n {
			line = r.line(i) - first
		}
		accepted, known := r.outcome()
		reason := client.Clean(client.Join(r.Error, cmp.Or(r.Detail, r.Message, r.Reason)))
		switch status, _ := r.Status.(float64); {
		case line < 0, line >= n, !known && !failuresOnly, accepted && len(results) != n:
			return unreadable, nil
		case status == http.StatusTooManyRequests, status >= 500:
			return answer{}, &client.Busy{Status: int(status), Text: reason}
		case !accepted:
			a.failures[line] = cmp.Or(reason, "refused without a reason")
		}
	}
	return a, nil
}

// readReport finds the entries: an array, an array in an object, or one entry a
// line. It returns nil if there is no such list.
func readReport(body []byte) (results []lineResult, failuresOnly bool) {
	list := func(text []byte) (entries []lineResult) {
		if json.Unmarshal(text, &entries) != nil {
			return nil
		}
		return entries
	}
	var members map[string]json.RawMessage
	_ = json.Unmarshal(body, &members) // no object, no members
	lines := fmt.Appendf(nil, "[%s]", bytes.ReplaceAll(bytes.TrimSpace(body), []byte("\n"), []byte(",")))
	for _, text := range [][]byte{body, members["results"], members["lines"], members["items"], members["report"]} {
		if results = list(text); len(results) > 0 {
			return results, false
		}
	}
	for _, name := range []string{"errors", "rejected", "failed"} {
		if results = list(members[name]); results != nil {
			return results, true
		}
	}
	if results = list(lines); len(results) > 0 {
		return results, false
	}
	return nil, false
}

// line returns the line that the entry names, or fallback.
func (r *lineResult) line(fallback int) int { return *cmp.Or(r.Line, r.Index, &fallback) }

// outcome reports whether the line was accepted, and whether the entry says so.
func (r *lineResult) outcome() (accepted, known bool) {
	if r.Error != "" {
		return false, true
	}
	if ok := cmp.Or(r.OK, r.Accepted); ok != nil {
		return *ok, true
	}
	switch status := r.Status.(type) {
	case float64:
		return status >= 200 && status < 300, true
	case string:
		return slices.Contains([]string{"ok", "accepted", "success", "duplicate", "200", "202"}, strings.ToLower(status)), true
	}
	return false, false
}

// settleReport counts and reports the lines of a request that was answered line
// by line. It returns the error of Options.Strict, if any.
func (p *poster) settleReport(b *batch, s span, failures map[int]string) (strict error) {
	for i := s.from; i < s.to; i++ {
		if reason, failed := failures[i-s.from]; failed {
			r := b.refusal(i, reason)
			p.refuse(r)
			strict = cmp.Or(strict, p.strict(r))
			continue
		}
		p.stats.Events++
		p.stats.Bytes += int64(len(b.bytes(i, i+1)))
	}
	return strict
}
