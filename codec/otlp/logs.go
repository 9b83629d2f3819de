package otlp

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	commonpb "go.opentelemetry.io/proto/otlp/common/v1"
	logspb "go.opentelemetry.io/proto/otlp/logs/v1"

	"github.com/sluice-relay/sluice/codec/aep"
)

// log maps a log record, and reports whether it became an event. It may
// reorder the record's attributes.
func (m *mapper) log(record *logspb.LogRecord) (bool, error) {
	a := attributes(record.Attributes)
	t, r := m.ruleFor(record)
	if r == nil || r.becomes == "" {
		return false, nil
	}
	session := cmp.Or(a.session(t.session), m.origin.session)
	if r.becomes == requestFailed || r.becomes == requestSucceeded {
		return false, m.request(record, t, r, session)
	}
	e := m.origin.event(t.agent, session)
	e.Type = r.becomes
	switch e.Type {
	case sessionStarted:
		e.Data = newObject().begin("client").text("name", t.agent).end().text(keyModel, a.name(t.model)).end()
	case aep.TypeUsage:
		u := usage{a.sum(r.input), a.sum(r.output), a.count(r.cacheRead), a.count(r.cacheWrite...), a.number(r.dollars)}
		if !u.reported() {
			return false, nil
		}
		e.Data = usageData(a.name(t.model), u)
	default:
		if e.Subject = a.name(t.toolName); e.Subject == "" {
			return false, errMissing(t.toolName)
		}
		data := toolData(e.Subject, a.name(t.callID)).text("by", r.by)
		if e.Type == toolFailed {
			data = data.failure(a.errorType(r.errorType, "tool_error"))
		}
		e.Data = data.count("duration_ms", a.count(r.duration)).end()
	}
	if session == "" {
		return false, errMissing(cmp.Or(t.session, "session.id"))
	}
	var err error
	if e.ID, e.Time, err = m.identify(record, e.Type, session, string(e.Data)); err != nil {
		return false, err
	}
	// Codex approves a call again to repeat it outside its sandbox, but reports
	// one result. A second tool.requested would stay open.
	if call := a.text(t.callID); e.Type == toolRequested && call != "" {
		e.ID = digest(e.Type, session, e.Subject, call)
	}
	m.add(e)
	return true, nil
}

func errMissing(key string) error { return fmt.Errorf("the attribute %s is missing", key) }

// ruleFor finds the rule for a record. Its name can be in three places: Claude
// Code has the prefix only in the body, and Codex's eventName is a line of its
// source code.
func (m *mapper) ruleFor(record *logspb.LogRecord) (*tool, *rule) {
	a := attributes(record.Attributes)
	for _, name := range [...]string{a.text("event.name"), record.EventName, record.Body.GetStringValue()} {
		if name == "" || len(name) > maxNameBytes {
			continue
		}
		t := cmp.Or(toolByPrefix(name), m.origin.tool)
		if t == nil {
			continue
		}
		rules := t.records[name]
		if rules == nil {
			rules = t.records[t.prefix+name]
		}
		for i := range rules {
			if rules[i].when.matches(a) {
				return t, &rules[i]
			}
		}
	}
	return nil, nil
}

func toolByPrefix(name string) *tool {
	for _, t := range tools {
		if strings.HasPrefix(name, t.prefix) {
			return t
		}
	}
	return nil
}

func (w when) matches(a attributes) bool {
	for key, patterns := range w {
		value := strings.ToLower(a.text(key))
		if !slices.ContainsFunc(patterns, func(pattern string) bool {
			prefix, open := strings.CutSuffix(pattern, "*")
			return value == pattern || (open && value != "" && strings.HasPrefix(value, prefix))
		}) {
			return false
		}
	}
	return true
}

// request notes the outcome of a request that belongs to a session.
func (m *mapper) request(record *logspb.LogRecord, t *tool, r *rule, session string) (err error) {
	if session == "" {
		return nil
	}
	q := Request{Agent: t.agent, Session: session, Failed: r.becomes == requestFailed}
	if status := attributes(record.Attributes).count(keyStatus); status >= 100 && status < 600 {
		q.Status = int(status)
	}
	if _, q.Time, err = m.identify(record, r.becomes, session, strconv.Itoa(q.Status)); err == nil {
		m.Requests = append(m.Requests, q)
	}
	return err
}

// serialKeys are attributes without content that tell records apart.
var serialKeys = [...]string{"event.timestamp", "event.sequence", "request_id", "prompt_id", "duration_ms"}

// identify counts a record against the limit, and returns its id (R1206) and
// its time. copied is what its event shows. No content goes into the id, because
// a reader could confirm a guess by hashing it.
func (m *mapper) identify(record *logspb.LogRecord, becomes, session, copied string) (string, time.Time, error) {
	at, ok := logTime(record)
	if !ok {
		return "", at, errTime
	}
	if err := m.keep(); err != nil {
		return "", at, err
	}
	parts := append(make([]string, 0, 16), becomes, session, copied,
		strconv.FormatUint(record.TimeUnixNano, 10), strconv.FormatUint(record.ObservedTimeUnixNano, 10))
	for _, key := range serialKeys {
		parts = append(parts, attributes(record.Attributes).text(key))
	}
	return m.tellApart(digest(parts...), record.Attributes), at, nil
}

// tellApart numbers the export's records that share an id and differ in other
// attributes, as two calls in one millisecond may. A copy gets its original's id.
func (m *mapper) tellApart(id string, a attributes) string {
	slices.SortStableFunc(a, func(a, b *commonpb.KeyValue) int { return strings.Compare(a.Key, b.Key) })
	parts := append(make([]string, 0, 64), id)
	for _, kv := range a {
		if text := textOf(kv.Value); text != "" {
			parts = append(parts, kv.Key, text)
		}
	}
	if m.ids == nil {
		m.ids, m.alike = map[string]string{}, map[string]int{}
	}
	whole := digest(parts...)
	if m.ids[whole] == "" {
		m.ids[whole] = id
		m.alike[id]++
		if m.alike[id] > 1 {
			m.ids[whole] = digest(id, strconv.Itoa(m.alike[id]))
		}
	}
	return m.ids[whole]
}

// logTime returns when a record happened, or the present if it does not say.
func logTime(record *logspb.LogRecord) (time.Time, bool) {
	if record.TimeUnixNano != 0 {
		return timeOf(record.TimeUnixNano)
	}
	at, err := time.Parse(time.RFC3339Nano, attributes(record.Attributes).text("event.timestamp"))
	switch {
	case err == nil && at.Unix() >= 0 && at.Year() < 2262:
		return at.UTC(), true
	case record.ObservedTimeUnixNano != 0:
		return timeOf(record.ObservedTimeUnixNano)
	}
	return time.Now().UTC(), true
}
