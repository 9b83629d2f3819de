package publish

import (
	"encoding/json"
	"fmt"
	"strings"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/codec/approval"
	"github.com/sluice-relay/sluice/codec/exactjson"
	"github.com/sluice-relay/sluice/internal/client"
)

// mayHaveArrived reports whether the agent may have a copy that it has not
// acknowledged (R1743).
func (c *command) mayHaveArrived() bool { return c.ack == nil && c.routed > 0 }

// awaitOtherCopies stops sending after a refusal of one copy. The others may still get
// an acknowledgement, or refusals of their own.
func (t *commandConn) awaitOtherCopies(refusal error) {
	t.result.Refusal = refusal
	t.again.Stop()
}

// doubts reports whether a rejection may hide that an earlier copy was applied. An
// agent that has restarted since then finds the question closed or the run over, and
// calls the command invalid. One that was only slow rejects every copy.
func (t *commandConn) doubts(m *message) bool {
	t.rejections++
	why := rejectionOf(m)
	if t.rejections >= t.routed || why.differs || why.withheld || (why.Reason != "invalid" && why.Reason != "") {
		return false
	}
	t.awaitOtherCopies(fmt.Errorf("the agent says %s", client.Join("rejected", why.String())))
	return true
}

// rejection is what a control.rejected says. The capture level may have removed its data.
type rejection struct {
	Reason   string `json:"reason"`
	Detail   string `json:"detail"`
	notAsked bool
	differs  bool
	withheld bool
}

func rejectionOf(m *message) (r rejection) {
	var attributes map[string]json.RawMessage
	_ = json.Unmarshal(m.text, &attributes) // it was decoded before
	_ = exactjson.Unmarshal(m.Data, &r)
	r.notAsked = stringOf(attributes[aep.AttrReason]) == approval.ReasonNotAsked
	r.differs = stringOf(attributes[aep.AttrReason]) == approval.ReasonQuestionDiffers
	r.withheld = stringOf(attributes[aep.AttrReason]) == approval.ReasonTextWithheld
	return r
}

// String is safe for a terminal.
func (r rejection) String() string {
	return strings.TrimSuffix(client.Clean(r.Reason)+": "+client.Clean(r.Detail), ": ")
}
