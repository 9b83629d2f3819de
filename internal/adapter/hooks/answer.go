package hooks

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/codec/approval"
)

// answer is an aep.Answer that has passed its checks, with its values decoded.
type answer struct {
	Option, Text string
	Values       object
}

// Approval is an answer that the tool has not got yet, and that is no refusal.
type Approval struct {
	session  *session
	question *question
}

// Revoke takes back the Approval of the latest result. The question returns to the tool,
// as if its time had run out.
func (m *Mapper) Revoke(a *Approval, now time.Time) Result {
	c := &call{mapper: m, session: a.session, now: now}
	c.letGo(a.question)
	return c.result
}

// answerIn returns the answer in a command, if it counts for the question as it was asked (HOOK-7).
func (q *question) answerIn(command []byte, sender string) (answer, error) {
	sent, err := q.rules.Check(command, sender, aep.NoCeiling)
	if errors.Is(err, approval.ErrDigestMissing) {
		err = fmt.Errorf(`%w, or give --digest-optional to "sluice ask" or "sluice adapter install"`, err)
	}
	if err != nil {
		return answer{}, err
	}
	a := answer{Option: sent.Option, Text: sent.Text}
	err = json.Unmarshal(encode(sent.Values), &a.Values)
	return a, err
}

// offer notes which answers the question with this data takes.
func (q *question) offer(data object) {
	q.rules.Kind = q.kind
	options, _ := data["options"].([]choice)
	for _, o := range options {
		q.rules.Options = append(q.rules.Options, o.ID)
		if o.ID == OptionDeny || o.ID == declineOption.ID {
			q.rules.Refusal = cmp.Or(q.rules.Refusal, o.ID)
		}
	}
}
