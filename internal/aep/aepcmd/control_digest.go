package aepcmd

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/aep/publish"
	"github.com/sluice-relay/sluice/internal/aep/sessions"
	"github.com/sluice-relay/sluice/internal/client"
)

// questionDiffers explains aep.ReasonQuestionDiffers.
const questionDiffers = "control: your answer was not applied, because the relay holds a text for this question " +
	"that the agent did not ask; somebody may have forged it. Read and answer the question in the agent's own window"

// sendUnseen sends a command. It binds an answer to every text that the session holds
// under the question's ID, because the user may have read any of them (R1741).
func sendUnseen(ctx context.Context, relay *client.Relay, o publish.Order) (publish.Result, error) {
	if o.Type != publish.TypeRespond {
		return publish.Command(ctx, relay, o)
	}
	lookup, cancel := context.WithTimeout(ctx, o.Window)
	defer cancel()
	digests := sessions.Digests{ID: o.Subject}
	err := digests.Fetch(lookup, relay, o.Session)
	switch {
	case ctx.Err() != nil:
		return publish.Result{}, errInterruptedEarly
	case err != nil:
		o.Notice(fmt.Sprintf("warning: cannot read all texts of the question, so the agent may not notice a forged one: %v", err))
	}
	return publish.Command(ctx, relay, bound(o, digests))
}

// bound returns an answer with digests. It leaves alone a payload that has its own.
func bound(o publish.Order, digests sessions.Digests) publish.Order {
	var members map[string]json.RawMessage
	if len(digests.Sums) == 0 || json.Unmarshal(o.Data, &members) != nil || members[aep.MemberDigests] != nil {
		return o
	}
	data := slices.Clone(o.Data[:len(o.Data)-1]) // o.Data is a compact object
	if len(members) > 0 {
		data = append(data, ',')
	}
	sums, _ := json.Marshal(digests.Sums) // strings cannot fail
	o.Data = fmt.Appendf(data, "%q:%s}", aep.MemberDigests, sums)
	// A digest lets a reader guess a short text, so it is as private as that text.
	o.Capture = "redacted"
	if digests.Full {
		o.Capture = "full"
	}
	return o
}
