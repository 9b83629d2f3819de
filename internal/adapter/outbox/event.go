package outbox

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"sync"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/codec/aepws"
)

const (
	// maxEventBytes is what the relay accepts with any AEP_MAX_BODY (R332).
	maxEventBytes = 1 << 20
	sessionEnded  = "session.ended"
)

// Event is an event before it is stamped. Empty fields are omitted.
type Event struct {
	ID       string         `json:"id"` // "" gets a new id
	Type     string         `json:"type"`
	Time     time.Time      `json:"-"`                 // zero is now
	Session  string         `json:"session,omitempty"` // "" for agent.* events, which get no seq
	Run      string         `json:"run,omitempty"`
	Step     string         `json:"step,omitempty"`
	Cause    string         `json:"cause,omitempty"`
	Subject  string         `json:"subject,omitempty"`
	Severity string         `json:"severity,omitempty"`
	Capture  string         `json:"capture,omitempty"`
	Data     any            `json:"-"` // encodes as a JSON object
	Extra    map[string]any `json:"-"` // further members of the envelope
}

var (
	idsMu sync.Mutex
	ids   = NewIDs()
)

// NewID returns a new event id, a ULID.
func NewID() string {
	idsMu.Lock()
	defer idsMu.Unlock()
	return ids()
}

// NewIDs returns a function like NewID for one goroutine, which waits for no lock.
func NewIDs() func() string {
	g := aepws.NewIDs()
	return func() string { return string(bytes.TrimPrefix(g.AppendEvent(nil, time.Now()), []byte("evt_"))) }
}

// encode returns the event's text without epoch and seq.
func (o *Outbox) encode(e Event) ([]byte, error) { return e.Encode(o.cfg.Source, o.cfg.Agent) }

// Encode returns the event's text. It has a position only if Extra has one.
func (e Event) Encode(source, agent string) ([]byte, error) {
	data, err := json.Marshal(e.Data)
	if err != nil {
		return nil, err
	}
	if string(data) == "null" {
		data = nil
	}
	if e.ID == "" {
		e.ID = NewID()
	}
	when := cmp.Or(e.Time, time.Now()).UTC().Format("2006-01-02T15:04:05.000Z")
	text, err := json.Marshal(struct {
		AEP string `json:"aep"`
		Event
		When    string          `json:"time"`
		Source  string          `json:"source"`
		Agent   string          `json:"agent"`
		Payload json.RawMessage `json:"data,omitempty"`
	}{"0.1", e, when, source, agent, data})
	if err != nil {
		return nil, err
	}
	if len(e.Extra) > 0 {
		extra, err := json.Marshal(e.Extra)
		if err != nil {
			return nil, err
		}
		text = merge(text, extra)
	}
	// Invalid UTF-8 in raw data would make the relay close the connection.
	return bytes.ToValidUTF8(text, []byte("\uFFFD")), nil
}

// fit lowers the capture level of a stamped event until it fits.
func (o *Outbox) fit(text []byte, e Event) ([]byte, error) {
	if len(text) <= maxEventBytes {
		return text, nil
	}
	tooLarge := fmt.Errorf("event is larger than %d bytes (fixed limit)", maxEventBytes)
	for _, level := range []aep.Level{aep.LevelMetadata, aep.LevelNone} {
		if short, err := aep.Downlevel(nil, text, level); err == nil && len(short) <= maxEventBytes {
			o.cfg.Log.Warn("event content removed", "session", e.Session, "type", e.Type, "reason", tooLarge)
			return short, nil
		}
	}
	return nil, tooLarge
}

// merge joins two non-empty, compact JSON objects. It overwrites a.
func merge(a, b []byte) []byte {
	a[len(a)-1] = ','
	return append(a, b[1:]...)
}
