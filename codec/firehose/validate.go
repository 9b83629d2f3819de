package firehose

import (
	"fmt"
	"slices"

	"github.com/sluice-relay/sluice/codec/dagcbor"
)

// Severity says how badly a frame breaks F14 (F75).
type Severity uint8

// The severities, in ascending order.
const (
	Valid Severity = iota
	// Irregular: a path has an invalid NSID or record key, or an optional field
	// is null (see OmitNulls). Even a producer may publish such a frame.
	Irregular
	// Invalid: a producer may not publish the frame, but consumers accept it.
	Invalid
	// Unusable: @atproto/sync or @skyware/firehose rejects the frame.
	Unusable
)

// finding is the first of the worst faults of a frame.
type finding struct {
	severity Severity
	err      error
}

func (w *finding) note(severity Severity, field string, err error) {
	if severity > w.severity {
		w.severity, w.err = severity, bad(field, err)
	}
}

// noteOp formats the field's name only for a fault that is kept.
func (w *finding) noteOp(severity Severity, index int, field string, err error) {
	if severity > w.severity {
		w.note(severity, fmt.Sprintf("ops[%d].%s", index, field), err)
	}
}

// Validate checks what Scan leaves out of F14 for a numbered frame, except for
// the content of its blocks. It returns the worst fault as a FieldError, so that
// a harmless one cannot hide another, and nil for a Valid frame.
func (f *Frame) Validate() (Severity, error) {
	var w finding
	switch f.kind {
	case KindCommit:
		f.validateCommit(&w)
	case KindSync:
		f.validateBlocks(&w, MaxSyncBlockBytes)
	case KindIdentity:
		if f.Handle != nil && !ValidHandle(string(f.Handle)) {
			w.note(Unusable, "handle", ErrHandle)
		}
	case KindAccount:
		if f.Status != nil && len(f.Status) == 0 {
			w.note(Invalid, "status", ErrStatus)
		}
		if f.Active && inactiveStatus(string(f.Status)) {
			w.note(Invalid, "status", ErrStatusWith)
		}
	}
	if key := f.nullField(); key != "" {
		w.note(Irregular, key, ErrNull)
	}
	switch {
	case f.Time == nil:
		w.note(Unusable, "time", ErrMissing)
	case ValidDatetime(string(f.Time)):
	case looseDatetime(string(f.Time)):
		w.note(Invalid, "time", ErrDatetime)
	default:
		w.note(Unusable, "time", ErrDatetime)
	}
	return w.severity, w.err
}

func (f *Frame) validateCommit(w *finding) {
	if key := f.missingOfCommit(); key != "" {
		w.note(Unusable, key, ErrMissing)
	}
	f.validateBlocks(w, MaxCommitBlockBytes)
	if f.Since != nil && !ValidTID(f.Since) {
		w.note(Unusable, "since", ErrTID)
	}
	if f.OpsCount > MaxOpsCount {
		w.note(Unusable, "ops", ErrTooManyOps)
		return
	}
	index := 0
	for op := range dagcbor.Elements(f.fields.Find("ops")) {
		validateOp(w, index, op)
		index++
	}
}

// missingOfCommit returns a required key that a #commit lacks, or "". Keys are
// unique, so counting them spares a complete frame the search for each.
func (f *Frame) missingOfCommit() string {
	keys := [...]string{"ops", "blobs", "since", "commit", "rebase", "tooBig"}
	found := 0
	for i := range f.fields.List {
		switch string(f.fields.List[i].Key) {
		case "ops", "blobs", "since", "commit", "rebase", "tooBig":
			found++
		}
	}
	if found == len(keys) {
		return ""
	}
	return keys[slices.IndexFunc(keys[:], func(key string) bool { return f.fields.Find(key) == nil })]
}

func (f *Frame) validateBlocks(w *finding, limit int) {
	switch {
	case f.Blocks == nil:
		w.note(Unusable, "blocks", ErrMissing)
	case len(f.Blocks) > limit:
		w.note(Unusable, "blocks", ErrBlocksSize)
	}
}

func validateOp(w *finding, index int, value []byte) {
	op, missing := readOp(value)
	if missing != "" {
		w.noteOp(Unusable, index, missing, ErrMissing)
		return
	}
	switch field, err := checkChange(string(op.action), op.cid, op.prev); {
	case field == "action":
		w.noteOp(Unusable, index, field, err)
	case err != nil:
		w.noteOp(Invalid, index, field, err)
	}
	if op.nullPrev {
		w.noteOp(Irregular, index, "prev", ErrNull)
	}
	if len(op.path) == 0 {
		w.noteOp(Unusable, index, "path", ErrPath)
	} else if err := checkRecordPath(op.path); err != nil {
		w.noteOp(Irregular, index, "path", err)
	}
}
