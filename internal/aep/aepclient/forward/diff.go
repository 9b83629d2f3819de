package forward

import (
	"encoding/json"
	"maps"
	"strconv"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/client/render"
)

const (
	// digestMember is the attribute that has the digest of a question as it was asked,
	// where the json format has changed its data.
	digestMember = "sluicedigest"
	diffNotice   = "the change is not in this message; see it on the board or with sluice control respond"
)

// withoutDiff returns a question without the diff in its prompt (R2134), and reports
// whether it had one. It changes no argument.
func withoutDiff(e *render.Event) (*render.Event, bool) {
	p := aep.ReadPrompt(e.Data)
	if e.Type != QuestionType || p.Diff == "" {
		return e, false
	}
	short := *e
	short.Data = maps.Clone(e.Data)
	short.Data["prompt"] = p.Before + p.Command + p.After
	short.Data["diff"] = map[string]any{"omitted": true}
	return &short, true
}

// replaceData puts other data into an event's members. A webhook that answers the
// question can then no longer compute its digest, so the event gets that too.
func replaceData(members map[string]json.RawMessage, data render.Payload) {
	digest, _ := aep.DigestOf(members["data"]) // it was just decoded
	members[digestMember] = json.RawMessage(strconv.Quote(digest))
	members["data"] = encode(data)
}
