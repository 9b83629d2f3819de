package otlp

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
)

// Fixed limits of one export (R1201).
const (
	maxAttributes = 1024    // of a record or resource; SDKs keep 128
	maxDepth      = 128     // of JSON; an attribute's value is at depth 10
	maxRecords    = 16384   // of interest; the Collector's batches have 8,192
	maxSpans      = 1 << 17 // remembered as possible ancestors
)

var (
	errAttributes = fmt.Errorf("more than %d attributes (fixed limit)", maxAttributes)
	errRecords    = fmt.Errorf("the export has more than %d records about agents (fixed limit)", maxRecords)
	errTime       = errors.New("a time is out of range")
)

// Map decodes an uncompressed export and maps its records, with no memory of
// earlier exports. The error says that the body is not OTLP, and never quotes it.
// Body is borrowed until return.
func Map(signal Signal, encoding Encoding, body []byte) (Result, error) {
	pause := func() {}
	b, err := Decode(signal, encoding, body, pause)
	if err != nil {
		return Result{}, err
	}
	return b.Map(new(Memory), pause), nil
}

// Batch is a decoded export whose spans are not mapped yet. It shares no memory
// with the body. One goroutine uses it at a time.
type Batch struct{ mapper mapper }

// Decode is the first half of Map, for a caller that remembers traces. It and Batch.Map call
// pause after each record and each pass over the body.
func Decode(signal Signal, encoding Encoding, body []byte, pause func()) (*Batch, error) {
	b := &Batch{mapper{signal: signal, pause: pause}}
	if signal == Metrics || len(body) == 0 {
		return b, nil
	}
	read, format := readProtobuf, "protobuf"
	if encoding == JSON {
		read, format = readJSON, "JSON"
	}
	if err := read(&b.mapper, body); err != nil {
		return nil, fmt.Errorf("the body is not OTLP %s in %s: %w", signal, format, err)
	}
	return b, nil
}

// Size returns the most events that the batch's records become, and the number
// of its spans of any kind. It is for use before Map, like Traces.
func (b *Batch) Size() (events, spans int) {
	return len(b.mapper.Events) + 2*len(b.mapper.spans), len(b.mapper.order)
}

// Traces returns the trace id of each span, as 16 bytes. It may repeat one.
func (b *Batch) Traces() []string {
	var ids []string
	for i, n := range b.mapper.order {
		if i == 0 || n.id.trace != b.mapper.order[i-1].id.trace {
			ids = append(ids, string(n.id.trace[:]))
		}
	}
	return ids
}

// Map is the second half of the function Map. It maps the spans with what memory has
// of their traces, and leaves memory as it is. Call it once.
func (b *Batch) Map(memory *Memory, pause func()) Result {
	m := &b.mapper
	m.memory, m.pause = memory, pause
	m.mapSpans()
	sortInSteps(m.Events, pause, func(a, b Event) int {
		return cmp.Or(a.Time.Compare(b.Time), rank(a.Type)-rank(b.Type))
	})
	slices.SortStableFunc(m.Requests, func(a, b Request) int { return a.Time.Compare(b.Time) })
	return m.Result
}

// rank orders events of the same time so that a run encloses its work.
func rank(eventType string) int {
	switch eventType {
	case sessionStarted, runStarted:
		return -1
	case runFinished, runFailed:
		return 1
	case sessionEnded:
		return 2
	}
	return 0
}

// mapper collects the result while a decoder hands it records.
type mapper struct {
	Result
	signal Signal
	pause  func()
	origin *origin // of the current records
	kept   int     // records that count against maxRecords

	producer producer // of the current records

	ids   map[string]string // of log records, by a hash of all attributes that stays here
	alike map[string]int    // how many different log records would have each id

	spans []*span          // of interest, in the export's order
	scope int              // the number of the current list of records
	nodes map[spanID]*node // all spans
	order []*node          // the same; by their ends after relate

	// Set by Batch.Map. The maps hold changes to the memory until Remember.
	memory  *Memory
	awaited map[spanID]below // by the id of a span that has not ended
	traces  map[[16]byte]*trace
}

// count records the outcome of one record.
func (m *mapper) count(mapped bool, err error) {
	m.pause()
	switch {
	case err != nil:
		m.Rejected++
		if m.Rejected == 1 {
			m.Message = fmt.Sprintf("record %d: %v", m.Mapped+m.Dropped+1, err)
		}
	case mapped:
		m.Mapped++
	default:
		m.Dropped++
	}
}

// keep makes room for one more record of interest.
func (m *mapper) keep() error {
	if m.kept == maxRecords {
		return errRecords
	}
	m.kept++
	return nil
}

// add appends an event, with the severity of its type.
func (m *mapper) add(e Event) {
	switch e.Type {
	case runFailed:
		e.Severity = aep.SeverityError
	case toolFailed, toolDenied:
		e.Severity = aep.SeverityWarning
	default:
		e.Severity = aep.SeverityInfo
	}
	m.Events = append(m.Events, e)
}

// digest returns 128 bits of a hash of parts, in hexadecimal.
func digest(parts ...string) string {
	text := make([]byte, 0, 1024)
	for _, part := range parts {
		text = append(binary.AppendUvarint(text, uint64(len(part))), part...)
	}
	sum := sha256.Sum256(text)
	return hex.EncodeToString(sum[:16])
}

// timeOf converts nanoseconds since 1970, and reports whether they are in range.
func timeOf(nanos uint64) (time.Time, bool) {
	return time.Unix(0, int64(nanos)).UTC(), int64(nanos) >= 0
}
