package aep

import (
	"errors"

	"github.com/sluice-relay/sluice/codec/digest"
)

const (
	// MemberDigests is the member of control.attention.respond's data that binds
	// the answer to what was shown: an array of 1 to approval.MaxDigests results of
	// [DigestOf]. Lowering to metadata removes it, because a digest lets a reader
	// guess a short command.
	MemberDigests = "sluicedigests"
	// MemberCeiling is the member beside MemberDigests that names the capture level
	// up to which the reader was sent the question.
	MemberCeiling = "sluiceceiling"

	// AttrReason is an attribute of control.rejected. It names the cause more
	// exactly than data.reason can, and survives every capture level. Package approval has most values.
	AttrReason = "sluicereason"
	// ReasonQuestionClosed is the AttrReason for an answer to a question that is not
	// open, as after the agent's machine has slept.
	ReasonQuestionClosed = "question-closed"
)

// DigestOf returns the SHA-256 of the RFC 8785 form of a question's data, in
// lower-case hexadecimal. It fails only if data is not JSON, so a forged
// question cannot make a client answer without a digest.
//
// A text with a repeated member name or invalid UTF-8 is hashed as it stands, because
// readers disagree on what it says. Its digest matches no well-formed question.
//
// Data is borrowed until return. Any goroutine.
func DigestOf(data []byte) (string, error) {
	sum, isJSON := digest.Of(data)
	if !isJSON {
		return "", errors.New("aep: the question's data is not JSON")
	}
	return sum, nil
}
