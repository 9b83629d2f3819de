package aep

import (
	"encoding/json"
	"errors"
	"fmt"
)

// ErrQuestionDiffers means that an answer's MemberDigests do not show that it is
// for the question that was asked.
var ErrQuestionDiffers = errors.New("the answer is not for the question that the agent asked")

// Asked holds the digests that an answer to one question may have. The zero
// value, like that of a question without data, matches none. Any goroutine.
type Asked struct{ published, lowered string }

// AskedIn returns the digests of an attention.requested, given as it was
// published: that of its data, and that of its data at level metadata (R244).
// The text is borrowed until return.
func AskedIn(event []byte) (a Asked) {
	lowered, err := Downlevel(nil, event, LevelMetadata)
	if err != nil {
		return a
	}
	// Each fails only if there is no data.
	a.published, _ = DigestOf(memberOf(trimSpace(event), "data"))
	a.lowered, _ = DigestOf(memberOf(lowered, "data"))
	return a
}

// Check checks the raw value of an answer's MemberDigests, which is empty if the
// member is absent. Such an answer passes. The error wraps ErrQuestionDiffers.
func (a Asked) Check(member []byte) error {
	if len(member) == 0 {
		return nil
	}
	var digests []string
	if json.Unmarshal(member, &digests) != nil || len(digests) == 0 || len(digests) > MaxDigests {
		return fmt.Errorf("%w: data.%s must be an array of 1 to %d digests", ErrQuestionDiffers, MemberDigests, MaxDigests)
	}
	for _, d := range digests {
		if d == "" || d != a.published && d != a.lowered {
			return fmt.Errorf("%w: another text was published under its id; answer in the agent's own window", ErrQuestionDiffers)
		}
	}
	return nil
}
