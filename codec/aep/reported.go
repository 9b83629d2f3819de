package aep

import (
	"strings"
	"time"
)

// ReportedSuffix ends the name of a session that the relay makes of a tool's
// OpenTelemetry export. The tool's own id precedes it.
const ReportedSuffix = ".otel"

// OnlyReports reports whether a session comes from OpenTelemetry. Such a
// session takes no commands, and its seq is a clock, so a skipped seq is no
// sign of loss (R1240).
func OnlyReports(session string) bool {
	return len(session) > len(ReportedSuffix) && strings.HasSuffix(session, ReportedSuffix)
}

// Time returns when the event happened, and reports whether its time is RFC 3339. It
// reads the text again, because admission does not keep the time.
func (e *Event) Time() (time.Time, bool) {
	t, err := time.Parse(time.RFC3339, viewedString(firstMember(e.Text(), "time")))
	return t, err == nil
}
