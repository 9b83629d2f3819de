package aepws

import (
	"crypto/sha256"
	"time"

	"github.com/sluice-relay/sluice/codec/internal/strlist"
)

// Length limits (B20).
const (
	maxIDBytes       = 128
	maxIdentityBytes = 512
)

// Versions says which version members an envelope has (B19).
type Versions uint8

// The version members, as bits.
const (
	HasAEPVersion Versions = 1 << iota
	HasSpecVersion
)

// Version is the protocol version (B19, B31), Subprotocol the name of the
// WebSocket subprotocol (B1).
const (
	Version     = "0.1"
	Subprotocol = "aep-0.1"
)

// Mode is a delivery mode, ordered weakest first (B57). The zero value means
// unspecified.
type Mode uint8

// The delivery modes (B23).
const (
	ModeAbsent Mode = iota
	BestEffort
	AtLeastOnce
	Replayable
	modeCount
)

var modeNames = [modeCount]string{"", "best_effort", "at_least_once", "replayable"}

// String returns the mode as it appears on the wire, empty for ModeAbsent.
func (m Mode) String() string {
	if m >= modeCount {
		return ""
	}
	return modeNames[m]
}

// Effective returns the weaker of the modes that a subscription and an event
// request. If one is absent the other applies; if both are, best_effort (B57).
func Effective(a, b Mode) Mode {
	switch {
	case a == ModeAbsent && b == ModeAbsent:
		return BestEffort
	case a == ModeAbsent:
		return b
	case b == ModeAbsent:
		return a
	}
	return min(a, b)
}

func modeOf(name []byte) Mode {
	for m := BestEffort; m < modeCount; m++ {
		if modeNames[m] == string(name) {
			return m
		}
	}
	return ModeAbsent
}

// Envelope is a scanned message. Its strings are decoded, nil if absent or
// invalid, and borrowed until the next Scan. The zero value is ready for Scan.
type Envelope struct {
	Kind Kind
	// ID is the id as sent, even if invalid (B20), because the rejection echoes it
	// (B29).
	ID             []byte
	Type           []byte
	Source         []byte
	Target         []byte
	Topic          []byte
	SessionID      []byte
	ConversationID []byte
	TaskID         []byte
	CorrelationID  []byte
	CausationID    []byte
	TenantID       []byte
	CreatedAt      time.Time // zero: none
	ExpiresAt      time.Time // zero: none
	// Payload is the raw value; {} for a control event without one.
	Payload  []byte
	Mode     Mode
	Retry    []byte // raw member of delivery (B57)
	Scheme   []byte // from authorization, if a string
	Token    []byte // from authorization, if a string
	Versions Versions
	// Faults lists up to MaxFaults validation errors; it is empty if the event is
	// admitted. The next Scan into this Envelope reuses the array.
	Faults []Fault

	text           []byte
	start, lastEnd int // start of the object; end of its last value
	// delivery is cut out of the text: from cutStart to cutEnd. Both are 0 when
	// there is none.
	cutStart, cutEnd int
}

// Digest hashes the type and the raw payload. It distinguishes a publisher's
// retry from a different event with the same id (B56).
func (e *Envelope) Digest() (sum [sha256.Size]byte) {
	h := sha256.New()
	h.Write(e.Type)
	h.Write([]byte{0})
	h.Write(e.Payload)
	h.Sum(sum[:0])
	return sum
}

// field is a top-level member that the contract names.
type field uint8

const (
	fieldAEPVersion field = iota
	fieldSpecVersion
	fieldType
	fieldID
	fieldSource
	fieldCreated
	fieldPayload
	fieldTarget
	fieldTopic
	fieldSession
	fieldConversation
	fieldTask
	fieldCorrelation
	fieldCausation
	fieldTenant
	fieldExpires
	fieldDelivery
	fieldSchema
	fieldAuthorization
	fieldCount
	fieldOther
)

var fieldNames = [fieldCount]string{
	"aep_version", "spec_version", "type", "id", "source", "created_at",
	"payload", "target", "topic", "session_id", "conversation_id", "task_id",
	"correlation_id", "causation_id", "tenant_id", "expires_at", "delivery",
	"payload_schema", "authorization",
}

// Texts of faults, by field.
var (
	missingReasons = strlist.WithSuffix(fieldNames[:], " is missing")
	twiceReasons   = strlist.WithSuffix(fieldNames[:], " occurs twice")
	textReasons    = strlist.WithSuffix(fieldNames[:], " is not a non-empty string")
	longReasons    = strlist.WithSuffix(fieldNames[:], " is longer than 512 bytes (fixed limit)")
	objectReasons  = strlist.WithSuffix(fieldNames[:], " is not an object")
	timeReasons    = strlist.WithSuffix(fieldNames[:], " is not an RFC 3339 time with a zone, such as 2026-01-01T10:00:00Z")
	versionReasons = strlist.WithSuffix(fieldNames[:], " is not 0.1")
)

// fieldOf looks up a decoded name, case-sensitively (B17).
func fieldOf(name []byte) field {
	switch string(name) {
	case "aep_version":
		return fieldAEPVersion
	case "spec_version":
		return fieldSpecVersion
	case "type":
		return fieldType
	case "id":
		return fieldID
	case "source":
		return fieldSource
	case "created_at":
		return fieldCreated
	case "payload":
		return fieldPayload
	case "target":
		return fieldTarget
	case "topic":
		return fieldTopic
	case "session_id":
		return fieldSession
	case "conversation_id":
		return fieldConversation
	case "task_id":
		return fieldTask
	case "correlation_id":
		return fieldCorrelation
	case "causation_id":
		return fieldCausation
	case "tenant_id":
		return fieldTenant
	case "expires_at":
		return fieldExpires
	case "delivery":
		return fieldDelivery
	case "payload_schema":
		return fieldSchema
	case "authorization":
		return fieldAuthorization
	}
	return fieldOther
}
