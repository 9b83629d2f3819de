package approval

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// MaxDigests is the most elements of data.sluicedigests.
const MaxDigests = 64

// Values of the attribute sluicereason of control.rejected. Each has the error of its name.
const (
	ReasonNotAsked        = "not-asked"        // the sender is not among those whom the question is for
	ReasonQuestionDiffers = "question-differs" // the digests do not all match the question that was asked
	ReasonDigestMissing   = "digest-missing"   // nothing shows which text the sender has read
	ReasonTextWithheld    = "text-withheld"    // the sender's ceiling is below the question's level
)

// The errors for which an answer does not count.
var (
	ErrNotAsked        = errors.New("the question is only for") // their names follow
	ErrQuestionDiffers = errors.New("the answer is not for the question that the agent asked")
	ErrDigestMissing   = errors.New(`the answer has no digest of its question; answer on Sluice's board or with "sluice control respond"`)
	ErrTextWithheld    = errors.New("your capture ceiling hides the question's text; " +
		"you need a higher ceiling, or the asker must publish at a lower capture level")
	// ErrAllowWithText rejects a yes that comes with a text. The text may be a condition,
	// such as "only 80", which nothing would enforce (R4965).
	ErrAllowWithText = errors.New("an Allow takes no text; allow without one, or deny and say what to change")
)

// Levels are the capture levels, the lowest first. They must not be changed.
var Levels = [...]string{"none", "metadata", "redacted", "full"}

// RejectionOf returns the data.reason and the sluicereason, which may be empty, of the
// control.rejected for an answer's error.
func RejectionOf(err error) (reason, attribute string) {
	switch {
	case errors.Is(err, ErrNotAsked):
		return "unauthorized", ReasonNotAsked
	case errors.Is(err, ErrQuestionDiffers):
		return "invalid", ReasonQuestionDiffers
	case errors.Is(err, ErrDigestMissing):
		return "invalid", ReasonDigestMissing
	case errors.Is(err, ErrTextWithheld):
		return "invalid", ReasonTextWithheld
	}
	return "invalid", ""
}

// CheckSender fails unless from is empty or has the grant, which is "" if the relay has named none.
// It compares names exactly. An adapter's grant is not its person's, because an agent can use it.
func CheckSender(from []string, grant string) error {
	if len(from) > 0 && (grant == "" || !slices.Contains(from, grant)) {
		return fmt.Errorf("%w %s", ErrNotAsked, strings.Join(from, " or "))
	}
	return nil
}

// Published is the text that the sender of an answer must have read.
type Published struct {
	Digests        []string // of its versions that count
	Level          string   // its capture level
	IsWithheld     bool     // the caller knows that the sender's ceiling is below Level
	DigestOptional bool     // an answer may lack digests (R4810)
}

// CheckShown fails unless the raw values of data.sluicedigests and data.sluiceceiling, which are
// empty if absent, show that the sender has read the text. For a reader who was not sent
// that text, another digest is no sign of a forgery (R2540).
func (p Published) CheckShown(member, ceiling []byte) error {
	stated := "full"
	if len(ceiling) > 0 {
		stated = ""
		_ = json.Unmarshal(ceiling, &stated) // another type is no level
	}
	limit := slices.Index(Levels[:], stated)
	var digests []string
	isList := json.Unmarshal(member, &digests) == nil && len(digests) > 0 && len(digests) <= MaxDigests
	isForeign := func(d string) bool { return !slices.Contains(p.Digests, d) }
	switch {
	case limit < 0:
		return errors.New("data.sluiceceiling must be none, metadata, redacted or full")
	case isList && !slices.ContainsFunc(digests, isForeign):
		return nil
	case p.IsWithheld || limit < slices.Index(Levels[:], p.Level):
		return ErrTextWithheld
	case len(member) == 0 && p.DigestOptional:
		return nil
	case len(member) == 0:
		return ErrDigestMissing
	case !isList:
		return fmt.Errorf("%w: data.sluicedigests must be an array of 1 to %d digests", ErrQuestionDiffers, MaxDigests)
	}
	return fmt.Errorf("%w: another text was published under its id", ErrQuestionDiffers)
}

// Named returns the index of the option that a text names, or -1. Case is ignored unless one matches exactly.
func Named(options []string, text string) int {
	if i := slices.Index(options, text); i >= 0 {
		return i
	}
	return slices.IndexFunc(options, func(id string) bool { return strings.EqualFold(id, text) })
}
