package publish

import (
	"strings"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
)

// retryInterval is the time between the copies of a command that the relay refuses.
const retryInterval = 500 * time.Millisecond

// retry schedules another copy if a refusal may pass in time, and reports whether
// it did. The last refusal comes before the window ends, so that a command which
// reached nobody is not reported as unanswered.
func (t *commandConn) retry(refusal *message) bool {
	t.claimed = t.claimed || t.routed > 0 || refusal.Code == aep.CodeAmbiguous
	if time.Since(t.begun)+2*retryInterval > min(t.patience(refusal), t.order.Window) {
		return false
	}
	if refusal.Code != t.retried {
		t.retried = refusal.Code
		t.order.Notice("the relay says " + refusal.why() + "; trying again")
	}
	t.again.Reset(retryInterval)
	return true
}

// patience returns how long after the command's start a refusal is retried.
func (t *commandConn) patience(refusal *message) time.Duration {
	switch refusal.Code {
	case aep.CodeAmbiguous:
		// The relay suspends a dead connection's claims within 5 s. A name that
		// several fleets hold stays ambiguous.
		if refusal.mayPass() {
			return t.order.Window
		}
	case aep.CodeNoRoute:
		if t.claimed { // the agent is between two connections
			return t.order.Window
		}
		return t.order.Reconnect
	case aep.CodeLimitExceeded:
		// A rate or a queue has room again soon. A size does not change.
		// The window bounds the retries, so a limit that the relay does not explain gets them too.
		isUnknown := refusal.Temporary == nil && !strings.Contains(refusal.Detail, "larger than")
		if refusal.mayPass() || isUnknown {
			return t.order.Window
		}
	}
	return 0
}
