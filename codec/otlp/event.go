package otlp

import (
	"strconv"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/codec/rawjson"
)

// Event is an AEP event at capture level metadata that has no position yet.
// Empty strings are absent attributes.
type Event struct {
	ID       string // the same whenever the record is exported
	Type     string
	Time     time.Time
	Agent    string
	Source   string
	Session  string // the tool's own id, without a suffix
	Run      string
	Subject  string
	Cause    string
	Severity aep.Severity

	Project, Host, Person string // Host is also part of Source

	Data []byte // a JSON object

	// Inherits says that its span names no session. With another Memory, it may get another.
	Inherits bool
}

// HasRecord reports whether the event stands for a record. The end of a session
// that is named for a trace does not (R2332).
func (e *Event) HasRecord() bool { return e.Type != sessionEnded }

// AppendJSON appends the event as one line of AEP, without a line end, as the
// event at seq of the session with that name.
func (e *Event) AppendJSON(dst []byte, session string, seq int64) []byte {
	o := append(object(dst), `{"aep":"0.1"`...)
	o = o.text("id", e.ID).text("type", e.Type)
	o = append(e.Time.UTC().AppendFormat(append(o.name("time"), '"'), timeLayout), '"')
	o = o.text("source", e.Source).text("agent", e.Agent).text("session", session).count("seq", seq)
	o = o.text("run", e.Run).text("subject", e.Subject).text("cause", e.Cause)
	if e.Severity != aep.SeverityInfo {
		o = o.text("severity", e.Severity.String())
	}
	o = o.text("capture", "metadata").text(aep.AttrProject, e.Project).text(aep.AttrPerson, e.Person)
	if len(e.Data) > 0 {
		o = append(o.name("data"), e.Data...)
	}
	return o.end()
}

const timeLayout = "2006-01-02T15:04:05.000Z"

// object is JSON text that ends inside an object.
type object []byte

func newObject() object { return append(make(object, 0, 128), '{') }

// name begins a member. The name needs no escapes.
func (o object) name(name string) object {
	if o[len(o)-1] != '{' {
		o = append(o, ',')
	}
	return append(append(append(o, '"'), name...), '"', ':')
}

// text adds a member unless it is empty.
func (o object) text(name, value string) object {
	if value == "" {
		return o
	}
	return rawjson.AppendQuoted(o.name(name), value)
}

// count adds a member unless it is negative.
func (o object) count(name string, n int64) object {
	if n < 0 {
		return o
	}
	return strconv.AppendInt(o.name(name), n, 10)
}

func (o object) begin(name string) object { return append(o.name(name), '{') }

func (o object) end() object { return append(o, '}') }
