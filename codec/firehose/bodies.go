package firehose

import (
	"unicode/utf8"

	"github.com/sluice-relay/sluice/codec/dagcbor"
)

// Sync is the body of a #sync (F14).
type Sync struct {
	DID    string
	Rev    string // a TID
	Time   string // a datetime
	Blocks []byte // a CAR with the commit alone; borrowed
}

// Kind returns KindSync.
func (*Sync) Kind() Kind { return KindSync }

// Check is like Commit.Check.
func (s *Sync) Check() error {
	if err := checkCommon(s.DID, s.Time); err != nil {
		return err
	}
	switch {
	case !ValidTID([]byte(s.Rev)):
		return bad("rev", ErrTID)
	case len(s.Blocks) > MaxSyncBlockBytes:
		return bad("blocks", ErrBlocksSize)
	}
	return nil
}

// bodyOverhead is an upper bound on the fixed bytes of any body except a
// commit: header, keys, heads, sequence number and a bool.
const bodyOverhead = 96

// SizeBytes returns an upper bound on the encoded size.
func (s *Sync) SizeBytes() int {
	return bodyOverhead + len(s.DID) + len(s.Rev) + len(s.Time) + len(s.Blocks)
}

// Append is like Commit.Append.
func (s *Sync) Append(dst []byte, seq int64) ([]byte, error) {
	if err := checkSeq(seq); err != nil {
		return dst, err
	}
	dst = append(dst, headers[KindSync]...)
	dst = dagcbor.AppendMap(dst, 5)
	dst = dagcbor.AppendText(appendKey(dst, "did"), s.DID)
	dst = dagcbor.AppendText(appendKey(dst, "rev"), s.Rev)
	dst = dagcbor.AppendInt(appendKey(dst, "seq"), seq)
	dst = dagcbor.AppendText(appendKey(dst, "time"), s.Time)
	return dagcbor.AppendBytes(appendKey(dst, "blocks"), s.Blocks), nil
}

// Identity is the body of an #identity (F14).
type Identity struct {
	DID    string
	Time   string // a datetime
	Handle string // "" is omitted
}

// Kind returns KindIdentity.
func (*Identity) Kind() Kind { return KindIdentity }

// Check is like Commit.Check.
func (i *Identity) Check() error {
	if i.Handle != "" && !ValidHandle(i.Handle) {
		return bad("handle", ErrHandle)
	}
	return checkCommon(i.DID, i.Time)
}

// SizeBytes returns an upper bound on the encoded size.
func (i *Identity) SizeBytes() int { return bodyOverhead + len(i.DID) + len(i.Time) + len(i.Handle) }

// Append is like Commit.Append.
func (i *Identity) Append(dst []byte, seq int64) ([]byte, error) {
	if err := checkSeq(seq); err != nil {
		return dst, err
	}
	dst = append(dst, headers[KindIdentity]...)
	dst = dagcbor.AppendMap(dst, 3+count(i.Handle))
	dst = appendAbout(dst, i.DID, seq, i.Time)
	return appendOptional(dst, "handle", i.Handle), nil
}

// Known statuses of an account; the list is open (F14). The first four are for
// inactive accounts only.
const (
	StatusTakendown      = "takendown"
	StatusSuspended      = "suspended"
	StatusDeleted        = "deleted"
	StatusDeactivated    = "deactivated"
	StatusDesynchronized = "desynchronized"
	StatusThrottled      = "throttled"
)

// Account is the body of an #account (F14).
type Account struct {
	DID    string
	Time   string // a datetime
	Active bool
	Status string // UTF-8, known or not; "" is omitted
}

// Kind returns KindAccount.
func (*Account) Kind() Kind { return KindAccount }

// Check is like Commit.Check.
func (a *Account) Check() error {
	if err := checkStatus(a.Active, a.Status); err != nil {
		return err
	}
	return checkCommon(a.DID, a.Time)
}

// SizeBytes returns an upper bound on the encoded size.
func (a *Account) SizeBytes() int { return bodyOverhead + len(a.DID) + len(a.Time) + len(a.Status) }

// Append is like Commit.Append.
func (a *Account) Append(dst []byte, seq int64) ([]byte, error) {
	if err := checkSeq(seq); err != nil {
		return dst, err
	}
	dst = append(dst, headers[KindAccount]...)
	dst = dagcbor.AppendMap(dst, 4+count(a.Status))
	dst = appendAbout(dst, a.DID, seq, a.Time)
	dst = dagcbor.AppendBool(appendKey(dst, "active"), a.Active)
	return appendOptional(dst, "status", a.Status), nil
}

// OutdatedCursor is the only defined #info name (F20, F22).
const OutdatedCursor = "OutdatedCursor"

// Info is an #info frame. It has no sequence number.
type Info struct {
	Name    string // UTF-8
	Message string // UTF-8; "" is omitted
}

// Append appends the frame.
func (i *Info) Append(dst []byte) []byte {
	dst = append(dst, headers[KindInfo]...)
	dst = dagcbor.AppendMap(dst, 1+count(i.Message))
	dst = dagcbor.AppendText(appendKey(dst, "name"), i.Name)
	return appendOptional(dst, "message", i.Message)
}

// Names of error frames (F23, F32), also used as the close reason (F49).
const (
	FutureCursor    = "FutureCursor"
	ConsumerTooSlow = "ConsumerTooSlow"
)

// Error is an error frame, after which the stream ends. It has no sequence
// number.
type Error struct {
	Name    string // the field error, without a #; UTF-8
	Message string // UTF-8; "" is omitted
}

// Append appends the frame.
func (e *Error) Append(dst []byte) []byte {
	dst = append(dst, headers[KindError]...)
	dst = dagcbor.AppendMap(dst, 1+count(e.Message))
	dst = dagcbor.AppendText(appendKey(dst, "error"), e.Name)
	return appendOptional(dst, "message", e.Message)
}

// checkCommon validates the fields shared by #sync, #identity and #account.
func checkCommon(did, time string) error {
	switch {
	case !ValidDID([]byte(did)):
		return bad("did", ErrDID)
	case !ValidDatetime(time):
		return bad("time", ErrDatetime)
	}
	return nil
}

func checkStatus(active bool, status string) error {
	if active && inactiveStatus(status) {
		return bad("status", ErrStatusWith)
	}
	if !utf8.ValidString(status) {
		return bad("status", ErrStatus)
	}
	return nil
}

// inactiveStatus reports whether only an inactive account can have the status.
func inactiveStatus(status string) bool {
	return status == StatusTakendown || status == StatusSuspended || status == StatusDeleted || status == StatusDeactivated
}

func appendAbout(dst []byte, did string, seq int64, time string) []byte {
	dst = dagcbor.AppendText(appendKey(dst, "did"), did)
	dst = dagcbor.AppendInt(appendKey(dst, "seq"), seq)
	return dagcbor.AppendText(appendKey(dst, "time"), time)
}

func appendOptional(dst []byte, key, text string) []byte {
	if text == "" {
		return dst
	}
	return dagcbor.AppendText(appendKey(dst, key), text)
}

func count(optional string) int {
	if optional == "" {
		return 0
	}
	return 1
}
