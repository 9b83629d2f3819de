package otlp

import (
	"cmp"
	"encoding/hex"
	"errors"
	"strings"
	"time"

	tracepb "go.opentelemetry.io/proto/otlp/trace/v1"

	"github.com/sluice-relay/sluice/codec/aep"
)

// operation is what a span stands for.
type operation uint8

const (
	opAgent operation = iota + 1
	opTool
	opModel
)

// The attributes that say what a span stands for.
const (
	keyOperation = "gen_ai.operation.name"
	keyKind      = "openinference.span.kind"
	keySystem    = "gen_ai.system"
)

// invokeWorkflow is the operation of a graph or a crew of agents as a whole.
const invokeWorkflow = "invoke_workflow"

// operations tells from a span's attributes what kind of work it reports (R1204). The first
// row that matches applies.
var operations = [...]struct {
	key, value string
	op         operation
	rootOnly   bool
}{
	{key: keyOperation, value: "invoke_agent", op: opAgent},
	{key: keyOperation, value: invokeWorkflow, op: opAgent},
	{key: keyOperation, value: "execute_tool", op: opTool},
	{key: keyOperation, value: "chat", op: opModel},
	{key: keyOperation, value: "text_completion", op: opModel},
	{key: keyOperation, value: "generate_content", op: opModel},
	{key: keyOperation, value: "realtime_inference", op: opModel},
	{key: keyOperation, value: "embeddings", op: opModel},
	{key: keyKind, value: "AGENT", op: opAgent},
	{key: keyKind, value: "CHAIN", op: opAgent, rootOnly: true}, // a LangChain agent is a chain of chains
	{key: keyKind, value: "TOOL", op: opTool},
	{key: keyKind, value: "LLM", op: opModel},
	{key: keyKind, value: "EMBEDDING", op: opModel},
	{key: keySystem, value: "gcp.vertex.agent", op: opModel}, // ADK's call_llm names no operation
}

func operationOf(a attributes, root bool) operation {
	var key, value string
	for _, row := range operations {
		if row.key != key {
			key, value = row.key, a.text(row.key)
		}
		if value == row.value && (root || !row.rootOnly) {
			return row.op
		}
	}
	return 0
}

var (
	errSpanID   = errors.New("a span needs a trace id of 16 bytes and a span id of 8 bytes")
	errSpanTime = errors.New("a span needs a start time and an end time")
)

// span holds the listed attributes of a span of interest until the whole
// export is read.
type span struct {
	id         spanID
	op         operation
	origin     *origin
	producer   producer
	agent      string
	start, end time.Time
	name       string // of the agent, workflow or tool
	model      string
	callID     string
	errorType  string // "" if the span did not fail
	usage      usage
	logged     bool // its program's log records report its usage
}

func (s *span) duration() time.Duration { return s.end.Sub(s.start) }

// span notes a span, and reports whether it is of interest.
func (m *mapper) span(record *tracepb.Span) (bool, error) {
	a := attributes(record.Attributes)
	id, parent, ok := idsOf(record)
	s := span{op: operationOf(a, parent == [8]byte{}), origin: m.origin, agent: m.origin.service}
	session := a.session("gen_ai.conversation.id", "session.id", "gcp.vertex.agent.session_id")
	if t := cmp.Or(m.origin.tool, toolByPrefix(record.Name)); t != nil {
		// Its log records report the same calls and requests.
		if s.op != opAgent {
			s.op = 0
		}
		s.agent, s.logged = t.agent, true
		session = cmp.Or(a.session(t.session), m.origin.session, session)
	} else if s.agent == "" || strings.HasPrefix(s.agent, "unknown_service") {
		s.agent = "unknown"
	}
	if s.op != 0 {
		s.usage = usageOf(a)
		if s.op == opModel && !s.usage.reported() {
			s.op = 0
		}
	}
	switch {
	case s.op == 0:
		if ok {
			m.link(id, place{parent: parent, named: session}, record.EndTimeUnixNano, nil)
		}
		return false, nil
	case !ok:
		return false, errSpanID
	case m.nodes[id] != nil && m.nodes[id].span != nil:
		return false, nil // a copy
	}
	kept := s
	kept.id = id
	kept.producer = m.producer
	if err := kept.read(record); err != nil {
		return false, err
	}
	if err := m.keep(); err != nil {
		return false, err
	}
	m.spans = append(m.spans, &kept)
	m.link(id, place{parent: parent, named: session}, record.EndTimeUnixNano, &kept)
	return true, nil
}

var modelKeys = []string{keyModel, "gen_ai.response.model", "llm.request.model_name", "llm.model_name", "embedding.model_name"}

func usageOf(a attributes) usage {
	return usage{
		input:      a.count(keyInput, "gen_ai.usage.prompt_tokens", "llm.token_count.prompt"),
		output:     a.count(keyOutput, "gen_ai.usage.completion_tokens", "llm.token_count.completion"),
		cacheRead:  a.count(keyCacheRead, "llm.token_count.prompt_details.cache_read"),
		cacheWrite: a.count(keyCacheWriteRenamed, keyCacheWrite, "llm.token_count.prompt_details.cache_write"),
		dollars:    a.number("gen_ai.usage.cost", "operation.cost", "llm.cost.total"),
	}
}

// read takes the times and the names. A span's own name and the message of its
// status can hold content, and are not used.
func (s *span) read(record *tracepb.Span) error {
	if record.StartTimeUnixNano == 0 || record.EndTimeUnixNano == 0 {
		return errSpanTime
	}
	var ok bool
	s.start, _ = timeOf(record.StartTimeUnixNano)
	s.end, ok = timeOf(max(record.StartTimeUnixNano, record.EndTimeUnixNano))
	if !ok {
		return errTime
	}
	a, fallback := attributes(record.Attributes), "error"
	switch s.op {
	case opAgent:
		s.name = a.name("gen_ai.agent.name", "agent.name")
		if a.text(keyOperation) == invokeWorkflow { // its agents' spans may have its name too
			s.name = cmp.Or(a.name("gen_ai.workflow.name"), s.name)
		}
		s.model = a.name(modelKeys...)
	case opTool:
		s.name = cmp.Or(a.name("gen_ai.tool.name", "tool.name"), "unknown")
		s.callID = a.name("gen_ai.tool.call.id", "tool.id")
		fallback = "tool_error"
	case opModel:
		s.model = a.name(modelKeys...)
	}
	code := record.Status.GetCode()
	if code == tracepb.Status_STATUS_CODE_ERROR || (code != tracepb.Status_STATUS_CODE_OK && a.text("error.type") != "") {
		s.errorType = a.errorType("error.type", fallback)
	}
	return nil
}

// mapSpans turns the spans of interest into events.
func (m *mapper) mapSpans() {
	m.relate()
	for _, s := range m.spans {
		m.pause()
		n := m.nodes[s.id]
		o := n.outcome
		e := s.origin.event(s.agent, o.session)
		e.Run = o.run
		e.Subject = s.name
		e.Inherits = n.named == ""
		// The second event of a span has the first as its cause.
		add := func(eventType string, at time.Time, data []byte) {
			e.Cause, e.ID = e.ID, digest(eventType, string(s.id.trace[:]), string(s.id.span[:]))
			e.Type = eventType
			e.Time = at
			e.Data = data
			m.add(e)
		}
		duration := s.duration().Round(time.Millisecond).Milliseconds()
		switch s.op {
		case opModel:
			if !o.counts {
				m.Mapped, m.Dropped = m.Mapped-1, m.Dropped+1
				continue
			}
			add(aep.TypeUsage, s.end, usageData(s.model, o.counted))
		case opTool:
			add(toolRequested, s.start, toolData(s.name, s.callID).end())
			data := toolData(s.name, s.callID).count("duration_ms", duration)
			if s.errorType != "" {
				add(toolFailed, s.end, data.failure(s.errorType).end())
			} else {
				add(toolCompleted, s.end, data.end())
			}
		case opAgent:
			add(runStarted, s.start, newObject().end())
			data := newObject().count("duration_ms", duration)
			switch {
			case s.errorType != "":
				if o.counts { // the schema of run.failed has no totals
					started := e.ID
					add(aep.TypeUsage, s.end, usageData(s.model, o.counted))
					e.ID = started // the failure's cause
				}
				add(runFailed, s.end, data.text("reason", "error").failure(s.errorType).end())
			case !o.counts:
				add(runFinished, s.end, data.end())
			default:
				add(runFinished, s.end, data.text(keyModel, s.model).totals(o.counted).end())
			}
		}
	}
	m.endStandIns()
}

// spanID names a span.
type spanID struct {
	trace [16]byte
	span  [8]byte
}

func (id spanID) traceText() string { return hex.EncodeToString(id.trace[:]) }

// idsOf returns the ids of a span and of its parent, which is zero for a root.
func idsOf(record *tracepb.Span) (id spanID, parent [8]byte, ok bool) {
	if len(record.TraceId) != len(id.trace) || len(record.SpanId) != len(id.span) {
		return id, parent, false
	}
	id = spanID{[16]byte(record.TraceId), [8]byte(record.SpanId)}
	if len(record.ParentSpanId) == len(parent) {
		parent = [8]byte(record.ParentSpanId)
	}
	return id, parent, id.trace != [16]byte{} && id.span != [8]byte{}
}
