package timeline

import (
	"strings"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/client/render"
	"github.com/sluice-relay/sluice/internal/lib/termsafe"
)

// maxWordBytes is how much of any text of an event is kept.
const maxWordBytes = 1000

// item is what is kept of an event.
type item struct {
	id, source, typ, agent string
	run, step              string
	subject, cause         string
	time                   time.Time
	severity               aep.Severity
	epoch, seq             int64
	hasSeq                 bool
	arrival                int // breaks ties

	name     string   // of the tool, question or delegation
	key      string   // call id of a tool, session of a child, option of an answer
	duration int64    // milliseconds; -1 if not reported
	failed   bool     // a tool's payload reports an error, whatever the event's type
	words    string   // the rest of the payload
	by       string   // see render.Event.By
	usage    *Usage   // or nil
	message  *message // or nil

	origin   render.Origin
	question []render.Row // whole, unlike the other texts
	brief    bool         // words say as much as question
}

// newItem extracts an item from an event. It modifies the payload.
func newItem(e render.Event) item {
	i := item{
		id: keep(e.ID), source: keep(e.Source), typ: keep(e.Type), agent: keep(e.Agent),
		run: keep(e.Run), step: keep(e.Step), subject: keep(e.Subject), cause: keep(e.Cause),
		time: e.Time, severity: e.Severity, epoch: e.Epoch, seq: e.Seq, hasSeq: e.HasSeq,
		by: keep(e.By), duration: -1, usage: usageOf(e), origin: render.Origin{Project: keep(e.Project), Host: keep(e.Host), Person: keep(e.Person)},
	}
	i.message = messageOf(e)
	if e.Type == render.QuestionType {
		i.question, i.brief = e.Question()
	}
	take := func(member string) {
		if ms, ok := e.Data.Millis(member); ok {
			i.duration = ms
			delete(e.Data, member)
		}
	}
	category, _, _ := strings.Cut(e.Type, ".")
	switch category {
	case "run":
		take("duration_ms")
	case "tool":
		take("duration_ms")
		if i.name = keep(e.Data.Text("tool", "name")); i.name == "" {
			i.name = i.subject
		}
		i.key = keep(e.Data.Text("tool", "call_id"))
		exitCode, _ := e.Data.Integer("exit_code")
		i.failed = e.Data.Text("status") == "error" || exitCode != 0
		for _, told := range []string{"tool", "args_digest", "result_digest"} {
			delete(e.Data, told) // digests are of no use to a reader
		}
		e.Subject = ""
	case "attention":
		take("latency_ms")
		i.name = keep(e.Data.Text("kind") + e.Data.Text("resolution"))
		i.key = keep(e.Data.Text("answer", "option"))
		delete(e.Data, "kind")
		delete(e.Data, "resolution")
		e.Subject = ""
	case "control":
		i.name = strings.TrimPrefix(i.typ, "control.")
		e.Subject, e.Cause = "", ""
	case "delegation":
		take("duration_ms")
		for _, member := range []string{"session", "run", "agent"} {
			if i.key = keep(e.Data.Text("child", member)); i.key != "" {
				break
			}
		}
		i.name = keep(e.Data.Text("agent_type"))
		delete(e.Data, "agent_type")
	}
	e.ID = ""
	summary := e.Summary()
	i.words, i.brief = keep(summary), i.brief && len(summary) <= maxWordBytes
	return i
}

// sizeBytes estimates the item's memory use.
func (i *item) sizeBytes() int {
	size := 400 + len(i.origin.Project) + len(i.origin.Host) + len(i.origin.Person)
	for _, row := range i.question {
		size += 96 + 2*len(row.Text) // its node has a copy
	}
	if i.message != nil {
		size += 32 + len(i.message.text)
	}
	return size + len(i.id) + len(i.source) + len(i.typ) + len(i.agent) + len(i.run) + len(i.step) +
		len(i.subject) + len(i.cause) + len(i.name) + len(i.key) + len(i.words) + len(i.by)
}

// keep returns a copy of s, truncated to maxWordBytes.
func keep(s string) string { return strings.Clone(termsafe.Truncate(s, maxWordBytes, "…")) }
