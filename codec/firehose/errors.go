package firehose

import (
	"errors"
	"fmt"

	"github.com/sluice-relay/sluice/codec/dagcbor"
)

// Framing errors (F9, F58, F59), which a Scanner wraps in a ScanError. Invalid
// CBOR yields dagcbor's errors.
var (
	ErrFrameTooBig = errors.New("frame is too big")
	ErrNoOp        = errors.New("header has no op")
	ErrOpType      = errors.New("op is not an integer")
	ErrUnknownOp   = errors.New("op is not known")
	ErrNoType      = errors.New("header has no t")
	ErrUnknownType = errors.New("t is not known")
)

// Errors in a single field (F14, F15), wrapped in a FieldError.
var (
	ErrMissing    = errors.New("required field is missing")
	ErrType       = errors.New("field has the wrong type")
	ErrNull       = errors.New("optional field is null instead of absent")
	ErrSeq        = errors.New("number is not within 1 to 2^53-1")
	ErrDID        = errors.New("not a DID")
	ErrTID        = errors.New("not a TID")
	ErrDatetime   = errors.New("not a datetime")
	ErrHandle     = errors.New("not a handle")
	ErrPath       = errors.New("path is empty or not UTF-8")
	ErrNSID       = errors.New("collection is not an NSID")
	ErrRecordKey  = errors.New("record key is missing or invalid")
	ErrCID        = errors.New("not a CID")
	ErrAction     = errors.New("action is not create, update or delete")
	ErrDeleteCID  = errors.New("delete has a CID")
	ErrCreatePrev = errors.New("create has a previous CID")
	ErrStatus     = errors.New("status is empty or not UTF-8")
	ErrStatusWith = errors.New("status contradicts active: true")
	ErrTooManyOps = errors.New("more than 200 operations (fixed limit)")
	ErrBlocksSize = fmt.Errorf("blocks are larger than %d bytes in a #commit or %d in a #sync (fixed limit)", MaxCommitBlockBytes, MaxSyncBlockBytes)
)

// ErrKind is returned if a call does not apply to the frame's kind.
var ErrKind = errors.New("firehose: unexpected frame kind")

// Errors in the blocks of a #commit or #sync (F66), wrapped in a FieldError.
var (
	ErrCARTruncated  = errors.New("CAR is cut short")
	ErrCARVarint     = errors.New("CAR length prefix is too long")
	ErrCARHeader     = errors.New("CAR header is malformed")
	ErrCARVersion    = errors.New("CAR version is not 1")
	ErrCARRoots      = errors.New("CAR has no root")
	ErrCARBlock      = errors.New("CAR block has a malformed CID")
	ErrRootMissing   = errors.New("root is not a block of the CAR")
	ErrRootCID       = errors.New("root is not a SHA-256 CID of DAG-CBOR")
	ErrRootHash      = errors.New("root block does not hash to its CID")
	ErrCommitRoot    = errors.New("commit is not the root of the CAR")
	ErrCommitBlock   = errors.New("commit block is malformed")
	ErrCommitVersion = errors.New("commit block version is not 3")
	ErrCommitDID     = errors.New("commit block belongs to a different repository")
	ErrCommitRev     = errors.New("commit block has a different revision")
)

// FieldError reports which field of a message is invalid, and why.
type FieldError struct {
	Field string // as the wire names it, such as ops[3].cid
	Err   error  // one of the package's errors
}

func (e *FieldError) Error() string { return fmt.Sprintf("firehose: %s: %v", e.Field, e.Err) }

func (e *FieldError) Unwrap() error { return e.Err }

func bad(field string, err error) error { return &FieldError{Field: field, Err: err} }

// Reaction says how to handle a rejected message.
type Reaction uint8

// The reactions: SkipFrame is for a bad field or an unknown type, DropConnection
// for bad framing or CBOR. A reader that resumes by cursor should skip both,
// because it would get the same frame again (F58).
const (
	Accept Reaction = iota
	SkipFrame
	DropConnection
)

func (r Reaction) String() string {
	return [...]string{"accept", "skip the frame", "drop the connection"}[min(r, DropConnection)]
}

// ScanError says why a message was rejected and how to react.
type ScanError struct {
	Reaction Reaction
	Err      error // a FieldError, a dagcbor.SyntaxError or a named error
}

func (e *ScanError) Error() string { return fmt.Sprintf("%v: %v", e.Reaction, e.Err) }

func (e *ScanError) Unwrap() error { return e.Err }

// ReactionTo returns the reaction to a Scanner's error. It is Accept for nil,
// and SkipFrame for an error that is not a ScanError, such as one from Verify.
func ReactionTo(err error) Reaction {
	var scan *ScanError
	switch {
	case err == nil:
		return Accept
	case errors.As(err, &scan):
		return scan.Reaction
	}
	return SkipFrame
}

func drop(err error) error { return &ScanError{DropConnection, err} }

func skip(err error) error { return &ScanError{SkipFrame, err} }

// reasons maps errors to metric labels. The first match wins.
var reasons = []struct {
	err  error
	word string
}{
	{ErrFrameTooBig, "frame_too_big"},
	{ErrNoOp, "no_op"},
	{ErrOpType, "op_type"},
	{ErrUnknownOp, "unknown_op"},
	{ErrNoType, "no_type"},
	{ErrUnknownType, "unknown_type"},
	{dagcbor.ErrTooManyFields, "too_many_fields"},
	{ErrMissing, "missing_field"},
	{ErrType, "field_type"},
	{ErrNull, "null"},
	{ErrSeq, "seq"},
	{ErrDID, "did"},
	{ErrTID, "tid"},
	{ErrDatetime, "datetime"},
	{ErrHandle, "handle"},
	{ErrPath, "path"},
	{ErrNSID, "nsid"},
	{ErrRecordKey, "record_key"},
	{ErrCID, "cid"},
	{ErrAction, "action"},
	{ErrDeleteCID, "delete_cid"},
	{ErrCreatePrev, "create_prev"},
	{ErrStatus, "status"},
	{ErrStatusWith, "status_active"},
	{ErrTooManyOps, "too_many_ops"},
	{ErrBlocksSize, "blocks_size"},
	{ErrCARTruncated, "car_truncated"},
	{ErrCARVarint, "car_varint"},
	{ErrCARHeader, "car_header"},
	{ErrCARVersion, "car_version"},
	{ErrCARRoots, "car_roots"},
	{ErrCARBlock, "car_block"},
	{ErrRootMissing, "root_missing"},
	{ErrRootCID, "root_cid"},
	{ErrRootHash, "root_hash"},
	{ErrCommitRoot, "commit_root"},
	{ErrCommitBlock, "commit_block"},
	{ErrCommitVersion, "commit_version"},
	{ErrCommitDID, "commit_did"},
	{ErrCommitRev, "commit_rev"},
}

// Reason returns the metric label for a rejection (F59, F66), from a fixed set.
// It is "bad_cbor" for dagcbor's errors, "other" for unknown errors, and "" for
// nil.
func Reason(err error) string {
	if err == nil {
		return ""
	}
	for _, r := range reasons {
		if errors.Is(err, r.err) {
			return r.word
		}
	}
	if _, ok := errors.AsType[*dagcbor.SyntaxError](err); ok {
		return "bad_cbor"
	}
	return "other"
}
