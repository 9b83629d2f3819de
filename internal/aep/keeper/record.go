package keeper

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"fmt"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/codec/form"
	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/auth"
)

// State is where a question stands. Only Open and Answered can change.
type State = string

// The states of a record.
const (
	Open      State = "open"
	Answered  State = "answered" // and not taken yet
	Taken     State = "taken"
	Denied    State = "denied"
	Expired   State = "expired"
	Withdrawn State = "withdrawn"
	Void      State = "void" // the store was restored
)

const (
	// formatVersion must grow with each new member, because a relay drops the members that it
	// does not know when it writes a record. Only those of the rounds can be lost safely.
	formatVersion = 1

	// sessionDigits of a record's ID stand for the asking session, and the others for the key.
	sessionDigits = 16
	// rowBytes is about what a store needs for a record besides its data.
	rowBytes = 256
	// answerRoomBytes is charged for an open question, so that the budget refuses no answer.
	// See [Record.answerRoom] for a form.
	answerRoomBytes = maxAnswerBytes + 2<<10
)

// Record is a kept question, in its stored format. Once it has been read or written, it is immutable.
type Record struct {
	Fleet string `json:"-"`
	ID    string `json:"-"`

	Version int    `json:"v"`
	State   State  `json:"state"`
	Session string `json:"session"` // the asking one
	Key     string `json:"key"`
	Nonce   string `json:"nonce"` // random; begins the ids of its events
	Asker   string `json:"asker"` // see auth.Grant.Asker
	Boot    string `json:"boot"`
	Batch   uint64 `json:"batch"` // the log's last one when it was asked

	// What the first call has fixed. But Nonce, From and Asked are those of the present round.
	Agent      string         `json:"agent"`
	Capture    string         `json:"capture"`
	Attributes jsontext.Value `json:"attributes"`
	Owner      string         `json:"owner,omitzero"`
	From       []string       `json:"from,omitzero"`
	Data       jsontext.Value `json:"data,omitzero"` // without the members that the relay writes
	Digest     string         `json:"digest"`        // of Data, which a deletion blanks, and of the binding
	Asked      time.Time      `json:"asked"`
	Expires    time.Time      `json:"expires"`

	Answer     *Answer   `json:"answer,omitzero"`
	Stop       *Act      `json:"stop,omitzero"`
	Ended      time.Time `json:"ended,omitzero"` // for Taken, the time of the take
	Taker      string    `json:"taker,omitzero"` // a hash
	Repeatable bool      `json:"repeatable,omitzero"`
	Deleted    bool      `json:"deleted,omitzero"` // its texts are blank

	// From the second round on; see rounds.go.
	First   time.Time `json:"first,omitzero"` // when the first was asked
	Rounds  int       `json:"rounds,omitzero"`
	Past    []Round   `json:"past,omitempty"`
	Named   []string  `json:"named,omitempty"`  // whom the previous round did not name
	Widened bool      `json:"widened,omitzero"` // some round had such a name

	// The progress of its events.
	NextSeq int64 `json:"next_seq"`
	EndSeq  int64 `json:"end_seq,omitzero"`
	Sent    stage `json:"sent,omitzero"`  // the log has the events up to here
	Purge   bool  `json:"purge,omitzero"` // the log may still have its texts, after a deletion

	revision uint64
	era      int64
	scrubs   bool  // this version has lost the texts
	room     int64 // of [Record.answerRoom], if the request's check has parsed the question
}

// Act is a command that has changed a record.
type Act struct {
	By      string    `json:"by"` // its sender's grant
	At      time.Time `json:"at"`
	Command string    `json:"command"` // a hash, by which a retry is recognized
	Cause   string    `json:"cause"`   // its id
	Seq     int64     `json:"seq"`     // of its acknowledgement
}

// Answer is a person's decision.
type Answer struct {
	Act
	Option   string          `json:"option,omitzero"`
	Text     string          `json:"text,omitzero"`
	Values   jsontext.Value  `json:"values,omitzero"`   // of a form's Allow; an object
	Approver *auth.Reference `json:"approver,omitzero"` // while the answer waits for its taker
}

// Decode reads a stored record.
func Decode(s history.Stored) (*Record, error) {
	r := &Record{Fleet: s.Fleet, ID: s.ID, revision: s.Revision, era: s.Era}
	if json.Unmarshal(s.Data, r) != nil || r.Version != formatVersion || !r.isSound() {
		return nil, fmt.Errorf("the record %s of a kept question is damaged, or of a later release", s.ID)
	}
	return r, nil
}

// isSound reports whether the record has what its state needs.
func (r *Record) isSound() bool {
	hasTexts := r.Data.Kind() == '{'
	if len(r.ID) != aep.KeptDigits+1 || r.Attributes.Kind() != '{' || hasTexts == r.Deleted {
		return false
	}
	switch r.State {
	case Open:
		return r.Answer == nil && hasTexts
	case Answered:
		return r.Answer != nil && r.Answer.Approver != nil && hasTexts
	case Taken, Denied:
		return r.Answer != nil
	}
	return r.State == Expired || r.State == Withdrawn || r.State == Void
}

// stored returns the record as the successor of the revision that it was read from.
func (r *Record) stored(until time.Time) (history.Stored, error) {
	data, err := json.Marshal(r, json.Deterministic(true), jsontext.AllowInvalidUTF8(true))
	charge := int64(len(data) + rowBytes)
	if r.State == Open {
		charge += r.answerRoom()
	}
	return history.Stored{
		Fleet: r.Fleet, ID: r.ID, Revision: r.revision, Era: r.era,
		Live: r.isLive() || r.owesEvents(), Charge: charge, Until: until, Scrub: r.scrubs, Data: data,
	}, err
}

// answerRoom returns how much the record may grow by its answer.
func (r *Record) answerRoom() int64 {
	if r.room != 0 {
		return r.room
	}
	q, err := r.question()
	if err != nil { // then it takes no answer
		return answerRoomBytes
	}
	return roomFor(q)
}

func roomFor(q *aep.Asked) int64 {
	const scalarBytes = 32 // a number or a boolean, or a string's quotes, with the separators
	room := answerRoomBytes
	for _, f := range q.Form {
		room += len(encode(f.ID)) + scalarBytes
		if f.Type == "string" {
			room += form.MaxStringBytes * len(`\u0000`)
		}
	}
	return int64(room)
}

// Voided returns what must be swapped for a record after a restore, because its answer may have
// been taken since the backup. changed is false if the question has ended.
func Voided(s history.Stored, now time.Time) (next history.Stored, changed bool, err error) {
	r, err := Decode(s)
	if err != nil || !r.isLive() {
		return s, false, err
	}
	r.end(Void, now)
	next, err = r.stored(s.Until)
	return next, err == nil, err
}

// clone returns a copy for a decision to change, as if it had been read.
func (r *Record) clone() *Record {
	c := *r
	c.scrubs = false
	if r.Answer != nil {
		c.Answer = new(*r.Answer)
	}
	return &c
}

func (r *Record) isLive() bool { return isLive(r.State) }

func isLive(s State) bool { return s == Open || s == Answered }

// owesEvents reports whether the log may be behind the record.
func (r *Record) owesEvents() bool { return r.Sent < r.stage() || r.Purge }

// takeSeqs reserves the positions of n events, and returns the first.
func (r *Record) takeSeqs(n int64) int64 {
	r.NextSeq += n
	return r.NextSeq - n
}

// end gives a live question its final state.
func (r *Record) end(s State, now time.Time) {
	r.State = s
	r.Ended = storedTime(now)
	r.EndSeq = r.takeSeqs(2)
	if r.Answer != nil {
		r.Answer.Approver = nil
	}
}

// blank withdraws the question if it is live, and removes what people have written.
func (r *Record) blank(now time.Time) {
	if r.isLive() {
		r.end(Withdrawn, now)
	}
	r.Data = nil
	if r.Answer != nil {
		r.Answer.Text = ""
		r.Answer.Values = nil
	}
	r.Deleted = true
	r.Purge = true
	r.scrubs = true
}

func storedTime(t time.Time) time.Time { return t.UTC().Truncate(time.Millisecond) }

// OwnSession returns the name of the session that has the question's events.
func (r *Record) OwnSession() string { return sessionOf(r.ID) }

// idOf returns a record's ID. Its first part finds the records of a session that is deleted.
func idOf(fleet, session, key string) string {
	return prefixOf(fleet, session) + "." + hashOf(fleet, session, key)
}

func prefixOf(fleet, session string) string { return hashOf(fleet, session)[:sessionDigits] }

func sessionOf(id string) string { return aep.KeptPrefix + id[:sessionDigits] + id[sessionDigits+1:] }

// idOfSession undoes sessionOf, for a name that passes aep.IsKeptSession.
func idOfSession(name string) string {
	digits := name[len(aep.KeptPrefix):]
	return digits[:sessionDigits] + "." + digits[sessionDigits:]
}

// hashOf returns 32 digits. They are stored.
func hashOf(parts ...string) string {
	sum := sha256.Sum256(fmt.Appendf(nil, "%x", parts))
	return hex.EncodeToString(sum[:16])
}
