package aep

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"math"
	"strconv"

	"github.com/sluice-relay/sluice/codec/internal/canon"
	"github.com/sluice-relay/sluice/codec/jsontext"
)

const (
	// MemberDigests is the member of control.attention.respond's data that binds
	// the answer to what was shown: an array of 1 to MaxDigests results of
	// [DigestOf]. Lowering to metadata removes it, because a digest lets a reader
	// guess a short command.
	MemberDigests = "sluicedigests"
	// MaxDigests is the most elements of MemberDigests.
	MaxDigests = 64
	// MemberCeiling is the member beside MemberDigests that names the capture level
	// up to which the reader was sent the question.
	MemberCeiling = "sluiceceiling"

	// AttrReason is an attribute of control.rejected. It names the cause more
	// exactly than data.reason can, and survives every capture level.
	AttrReason = "sluicereason"
	// ReasonQuestionDiffers is the AttrReason for an answer whose MemberDigests
	// do not all match the question that was asked.
	ReasonQuestionDiffers = "question-differs"
	// ReasonNotAsked is the AttrReason for an answer whose sender is not one of
	// the people whom the question is for.
	ReasonNotAsked = "not-asked"
	// ReasonQuestionClosed is the AttrReason for an answer to a question that is not
	// open, as after the agent's machine has slept.
	ReasonQuestionClosed = "question-closed"
)

// DigestOf returns the SHA-256 of the RFC 8785 form of a question's data, in
// lower-case hexadecimal. It fails only if data is not JSON, so a forged
// question cannot make a client answer without a digest.
//
// Where RFC 8785 gives up, it follows JSON.parse and JSON.stringify: a lone
// surrogate stays an escape, and a number out of range becomes null. A text
// with a repeated member name or invalid UTF-8 is hashed as it stands, because
// readers disagree on what it says. Its digest matches no well-formed question.
//
// Data is borrowed until return. Any goroutine.
func DigestOf(data []byte) (string, error) {
	if !json.Valid(data) {
		return "", errors.New("aep: the question's data is not JSON")
	}
	var w canon.Writer
	form, err := w.Canonical(nil, respellNumbers(data), jsontext.MaxDepth)
	if err != nil {
		form = data
	}
	sum := sha256.Sum256(form)
	return hex.EncodeToString(sum[:]), nil
}

// respellNumbers returns a copy of valid JSON text whose numbers are spelled as
// JSON.stringify spells them.
func respellNumbers(text []byte) []byte {
	out := make([]byte, 0, len(text))
	for i := 0; i < len(text); {
		end := i + 1
		switch {
		case isNumber(text[i:]):
			end, _ = jsontext.NumberEnd(text, i)
			out = appendECMANumber(out, text[i:end])
		case text[i] == '"':
			end = jsontext.StringEnd(text, i)
			fallthrough
		default:
			out = append(out, text[i:end]...)
		}
		i = end
	}
	return out
}

// appendECMANumber appends a valid JSON number as RFC 8785, section 3.2.2.3,
// spells it.
func appendECMANumber(dst, raw []byte) []byte {
	f, err := strconv.ParseFloat(string(raw), 64)
	switch size := math.Abs(f); {
	case err != nil:
		return append(dst, "null"...)
	case size == 0:
		return append(dst, '0')
	case size >= 1e-6 && size < 1e21:
		return strconv.AppendFloat(dst, f, 'f', -1, 64)
	}
	// Go pads an exponent to two digits.
	return append(dst, bytes.Replace(strconv.AppendFloat(nil, f, 'e', -1, 64), []byte("e-0"), []byte("e-"), 1)...)
}
