package summary

import (
	"strconv"
	"strings"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/engine/stream"
	"github.com/sluice-relay/sluice/internal/lib/fields"
)

// maxReasonBytes bounds the reason of a failure, which is meant to be a code.
const maxReasonBytes = 64

// outcome is an index into outcomes. It is stored.
type outcome uint8

var outcomes = [...]string{"", "finished", "failed", "cancelled"}

const (
	noOutcome outcome = iota
	finished
	failed
	cancelled
)

// lastRun says how a session's latest run ended (R2102). It holds no content: a reader
// fetches the event at its position for that.
type lastRun struct {
	at      stream.Sequence
	seconds int64 // Unix time, or 0
	reason  string
	outcome outcome
}

// learn takes the end of a run, unless it knows a later one.
func (r *lastRun) learn(ev *aep.Event, how outcome) {
	at := PositionOf(ev)
	if r.outcome != noOutcome && at.Less(r.at) {
		return
	}
	*r = lastRun{at: at, seconds: secondsOf(ev), outcome: how}
	if how != failed {
		return
	}
	if reason := ev.DataString("reason"); len(reason) <= maxReasonBytes {
		r.reason = strings.Clone(strings.ToValidUTF8(reason, "?"))
	}
}

// secondsOf returns an event's time, or 0 unless RFC 3339 can spell it in UTC.
func secondsOf(ev *aep.Event) int64 {
	if t, ok := ev.Time(); ok && t.Unix() > 0 && t.UTC().Year() <= 9999 {
		return t.Unix()
	}
	return 0
}

func (r *lastRun) appendMember(b []byte, ceiling aep.Ceiling) []byte {
	if r.outcome == noOutcome {
		return b
	}
	b = append(b, `,"last_run":{"outcome":"`...)
	b = append(b, outcomes[r.outcome]...)
	b = strconv.AppendInt(append(b, `","epoch":`...), r.at.Epoch, 10)
	b = strconv.AppendInt(append(b, `,"seq":`...), r.at.Seq, 10)
	b = appendTime(b, "time", r.seconds)
	if ceiling != aep.CeilingAt(aep.LevelNone) {
		b = appendText(b, "reason", r.reason)
	}
	return append(b, '}')
}

func appendTime(b []byte, name string, seconds int64) []byte {
	if seconds == 0 {
		return b
	}
	b = append(append(append(b, `,"`...), name...), `":"`...)
	return append(time.Unix(seconds, 0).UTC().AppendFormat(b, time.RFC3339), '"')
}

func (r *lastRun) describe(c *fields.Codec) {
	describePosition(c, &r.at)
	fields.Number(c, &r.seconds)
	fields.Text(c, &r.reason)
	fields.Number(c, &r.outcome)
	c.Require(int(r.outcome) < len(outcomes))
}
