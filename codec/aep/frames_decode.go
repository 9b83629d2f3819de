package aep

import (
	"encoding/json"
	"errors"
	"reflect"
	"time"

	"github.com/bytedance/sonic"
	"github.com/bytedance/sonic/decoder"

	"github.com/sluice-relay/sluice/codec/jsontext"
)

// ErrFrame is returned for a text that is not a JSON object.
var ErrFrame = errors.New("frame is not a JSON object")

// ErrHelloTooLarge is returned for a hello whose capabilities.control or
// capabilities.emits has more than 4 KiB of JSON text (R312).
var ErrHelloTooLarge = errors.New(
	"capabilities.control and capabilities.emits may have 4096 bytes each (fixed limit)")

const maxDeclaredBytes = 4 << 10

// Roles of a connection (R311).
const (
	RoleBoth     = "both"
	RoleConsumer = "consumer"
	RoleEmitter  = "emitter"
)

// frameAPI decodes the frames that the relay itself reads. All texts have been
// checked by a Scanner before, since the decoder skips values leniently.
var frameAPI = sonic.Config{CaseSensitive: true, CopyString: true}.Froze()

// The wire types hold only raw JSON, so that one malformed member does not
// affect the others (R311).
type (
	helloWire struct {
		Versions     json.RawMessage `json:"versions"`
		Role         json.RawMessage `json:"role"`
		Identity     json.RawMessage `json:"identity"`
		Capabilities json.RawMessage `json:"capabilities"`
	}
	identityWire struct {
		Agent    json.RawMessage `json:"agent"`
		Instance json.RawMessage `json:"instance"`
	}
	capabilitiesWire struct {
		Control      json.RawMessage `json:"control"`
		Emits        json.RawMessage `json:"emits"`
		Experimental json.RawMessage `json:"experimental"`
	}
	experimentalWire struct {
		Sessions  json.RawMessage `json:"sessions"`
		Cursor    json.RawMessage `json:"cursor"`
		Senders   json.RawMessage `json:"senders"`
		Heartbeat json.RawMessage `json:"heartbeat_ms"`
	}
	controlWire struct {
		Accepts json.RawMessage `json:"accepts"`
	}
	subscribeWire struct {
		Delay   json.RawMessage `json:"delay"`
		ID      json.RawMessage `json:"id"`
		Filter  json.RawMessage `json:"filter"`
		From    json.RawMessage `json:"from"`
		Capture json.RawMessage `json:"capture"`
		Cursor  json.RawMessage `json:"cursor"`
		Since   json.RawMessage `json:"since"`

		ShowFleet json.RawMessage `json:"show_fleet"`
	}
	rowFilterWire map[string]json.RawMessage
)

// CompileDecoders compiles the frame decoders, which otherwise happens at first
// use. A server calls it at start so that its first client does not wait. Any
// error recurs at the first decode.
func CompileDecoders() {
	// sonic.Pretouch would also compile encoders, and both again for pointers.
	_ = decoder.PretouchMany([]reflect.Type{
		reflect.TypeFor[helloWire](),
		reflect.TypeFor[identityWire](),
		reflect.TypeFor[capabilitiesWire](),
		reflect.TypeFor[experimentalWire](),
		reflect.TypeFor[controlWire](),
		reflect.TypeFor[subscribeWire](),
		reflect.TypeFor[rowFilterWire](),
	})
}

// Hello holds the parts of a client's hello that the relay keeps (R311, R312).
// It owns its bytes.
type Hello struct {
	VersionOK bool   // "0.1" is among the versions
	Role      string // one of the Role constants; any other acts as both
	Identity  []byte // raw JSON object as declared, nil if there is none
	Agent     string // of the identity, "" if absent or not a string
	Instance  string // likewise
	Control   []byte // raw JSON of capabilities.control, nil if undeclared
	Emits     []byte // raw JSON of capabilities.emits, nil if undeclared

	// Accepts is capabilities.control.accepts, and AcceptsDeclared whether it
	// is declared. Declared as anything but an array of strings, it is empty
	// (R395).
	Accepts         []string
	AcceptsDeclared bool

	// Sessions are the non-empty strings of capabilities.experimental.sessions:
	// the sessions that the client claims without publishing (R145).
	Sessions []string
	// Cursor is capabilities.experimental.cursor: the client wants cursors in its
	// pongs (R838).
	Cursor bool
	// Senders is capabilities.experimental.senders: the client wants a [FrameSender]
	// before each command (R1700).
	Senders bool
	// Heartbeat is capabilities.experimental.heartbeat_ms, as [ParseHeartbeat] reads it.
	Heartbeat time.Duration
}

// DecodeHello reads a hello frame, which Scanner.Scan has accepted. Members of
// a wrong type count as absent. The error is ErrFrame or ErrHelloTooLarge. Text
// is borrowed until return. Any goroutine.
func DecodeHello(text []byte) (Hello, error) {
	var wire helloWire
	if err := decodeObject(text, &wire); err != nil {
		return Hello{}, err
	}
	h := Hello{Role: RoleBoth}
	if kindOf(wire.Versions) == '[' {
		for e := jsontext.ElementsOf(wire.Versions); e.Next(); {
			h.VersionOK = h.VersionOK || rawEqual(e.Value, "0.1")
		}
	}
	switch {
	case rawEqual(wire.Role, RoleConsumer):
		h.Role = RoleConsumer
	case rawEqual(wire.Role, RoleEmitter):
		h.Role = RoleEmitter
	}
	var identity identityWire
	if decodeObject(wire.Identity, &identity) == nil {
		h.Identity = wire.Identity
		h.Agent = stringOf(identity.Agent)
		h.Instance = stringOf(identity.Instance)
	}
	return h, h.setCapabilities(wire.Capabilities)
}

func (h *Hello) setCapabilities(raw []byte) error {
	var capabilities capabilitiesWire
	if decodeObject(raw, &capabilities) != nil {
		return nil // not an object: none are declared
	}
	var experimental experimentalWire
	if decodeObject(capabilities.Experimental, &experimental) == nil {
		h.Sessions = namesIn(experimental.Sessions, stringOf)
		h.Cursor = string(experimental.Cursor) == "true"
		h.Senders = string(experimental.Senders) == "true"
		h.Heartbeat = ParseHeartbeat(string(experimental.Heartbeat))
	}
	h.Control = orAbsent(capabilities.Control)
	h.Emits = orAbsent(capabilities.Emits)
	if len(h.Control) > maxDeclaredBytes || len(h.Emits) > maxDeclaredBytes {
		return ErrHelloTooLarge
	}
	var control controlWire
	if decodeObject(h.Control, &control) != nil {
		return nil
	}
	accepts := orAbsent(control.Accepts)
	h.AcceptsDeclared = accepts != nil
	if kindOf(accepts) != '[' {
		return nil
	}
	list := []string{}
	for e := jsontext.ElementsOf(accepts); e.Next(); {
		if kindOf(e.Value) != '"' {
			return nil // any non-string element empties the list
		}
		list = append(list, stringOf(e.Value))
	}
	h.Accepts = list
	return nil
}

// namesIn returns the strings of a JSON array that are not empty. decode is stringOf or viewedString.
func namesIn(list []byte, decode func([]byte) string) (names []string) {
	if kindOf(list) != '[' {
		return nil
	}
	for e := jsontext.ElementsOf(list); e.Next(); {
		if name := decode(e.Value); name != "" {
			names = append(names, name)
		}
	}
	return names
}

// Subscribe holds the members of a subscribe frame as raw JSON, nil if absent.
// It owns its bytes. The members are not validated, because the caller decides
// the order of the checks (R321).
type Subscribe struct {
	IDRaw   []byte // for ParseSubscriptionID
	Filter  []byte // for ParseFilter; JSON null is nil (R210)
	From    []byte // for ParseFrom; JSON null is kept, it is refused (R320)
	Capture []byte // for ParseCeiling; JSON null is nil (R240)

	// These are decoded, and "" if they are absent or null. A value that is no
	// string keeps its JSON text (R835).
	Cursor, Since string
	Delay         string // for ParseDelay

	ShowFleet bool // the member is true (R2800)
}

// DecodeSubscribe reads a subscribe frame, which Scanner.Scan has accepted. The
// error is ErrFrame. Text is borrowed until return. Any goroutine.
func DecodeSubscribe(text []byte) (Subscribe, error) {
	var wire subscribeWire
	if err := decodeObject(text, &wire); err != nil {
		return Subscribe{}, err
	}
	return Subscribe{
		IDRaw:   wire.ID,
		Filter:  orAbsent(wire.Filter),
		From:    wire.From,
		Capture: orAbsent(wire.Capture),
		Cursor:  textOf(wire.Cursor),
		Since:   textOf(wire.Since),
		Delay:   textOf(wire.Delay),

		ShowFleet: string(wire.ShowFleet) == "true",
	}, nil
}

func textOf(raw []byte) string {
	if kindOf(raw) == '"' {
		return stringOf(raw)
	}
	return string(orAbsent(raw))
}

// decodeObject decodes raw into v if it is an object.
func decodeObject(raw []byte, v any) error {
	if kindOf(trimSpace(raw)) != '{' {
		return ErrFrame
	}
	if frameAPI.Unmarshal(raw, v) != nil && decodeMembers(raw, v) != nil {
		return ErrFrame
	}
	return nil
}

// decodeMembers decodes an object that sonic has refused into a wire type. On arm64, sonic
// converts every number, even in raw JSON, and so refuses a valid one such as 1e400.
// encoding/json cannot fill a struct here, because it ignores the case of names.
func decodeMembers(raw []byte, v any) error {
	wire := reflect.ValueOf(v).Elem()
	if wire.Kind() == reflect.Map {
		return json.Unmarshal(raw, v)
	}
	var members map[string]json.RawMessage
	if err := json.Unmarshal(raw, &members); err != nil {
		return err
	}
	for field, value := range wire.Fields() {
		value.SetBytes(members[field.Tag.Get("json")])
	}
	return nil
}

// orAbsent turns JSON null into nil.
func orAbsent(raw []byte) []byte {
	if isNull(raw) {
		return nil
	}
	return raw
}

// stringOf returns the decoded value of a raw string, and "" for another kind.
func stringOf(raw []byte) string {
	if kindOf(raw) != '"' {
		return ""
	}
	return decodeString(raw)
}
