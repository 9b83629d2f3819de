package doctor

import (
	"fmt"
	"strings"
)

// The columns at which [Finding.Line] starts Seen and Advice.
const (
	SeenColumn   = 19
	AdviceColumn = SeenColumn + len("-> ")
)

// Line formats a finding, with any advice on a second line. color highlights
// the verdict for a terminal.
func (f Finding) Line(color bool) string {
	verdict := fmt.Sprintf("%-4s", f.Verdict)
	if sgr := map[Verdict]string{OK: "32", Warn: "33", Fail: "31", Skip: "2"}[f.Verdict]; color && sgr != "" {
		verdict = "\x1b[" + sgr + "m" + verdict + "\x1b[0m"
	}
	var b strings.Builder
	fmt.Fprintf(&b, "%s  %-11s  %s\n", verdict, f.Check, f.Seen)
	if f.Advice != "" {
		fmt.Fprintf(&b, "%*s-> %s\n", SeenColumn, "", f.Advice)
	}
	return b.String()
}

// Summary returns the overall result, and how many checks it does not cover (R1343).
func (r Report) Summary() string {
	skipped := 0
	for _, f := range r.Findings {
		if f.Verdict == Skip {
			skipped++
		}
	}
	if skipped == 0 {
		return r.result()
	}
	return fmt.Sprintf("%s, %d of %d checks skipped", r.result(), skipped, len(r.Findings))
}

// result describes the checks that ran. Scripts may match its words.
func (r Report) result() string {
	warnings := fmt.Sprintf("%d warnings", r.Warnings)
	if r.Warnings == 1 {
		warnings = "1 warning"
	}
	switch {
	case r.Failures > 0:
		return fmt.Sprintf("%d of %d checks failed, %s", r.Failures, len(r.Findings), warnings)
	case r.Warnings > 0:
		return "nothing failed, " + warnings
	}
	return "all is well"
}
