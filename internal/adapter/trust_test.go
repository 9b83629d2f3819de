//go:build linux

package adapter

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/test/relaytest"
)

// allowShown returns an answer that allows a question, given as its event was shown.
func (r *rig) allowShown(event string) string {
	var shown struct {
		ID   string
		Data json.RawMessage
	}
	must(r, json.Unmarshal([]byte(event), &shown))
	digest, err := aep.DigestOf(shown.Data)
	must(r, err)
	command := relaytest.Command("control.attention.respond", "s1")
	command.Subject, command.Data = shown.ID, fmt.Sprintf(`{"answer":{"option":"allow"},%q:[%q]}`, aep.MemberDigests, digest)
	return command.JSON()
}

// R1732
func TestAnswerMustBeForWhatWasPublished(t *testing.T) {
	for _, level := range []string{"metadata", "redacted", "full"} {
		r := newRig(t).withRelay(testToken)
		r.cfg.Capture, r.cfg.AttentionCapture = "none", level
		r.start()
		for _, lower := range []bool{false, true} {
			shown, reply := r.askAbout(t.Context(), "DB_PASS=planted4Secret9 make <é> && true")
			if lower {
				text, err := aep.Downlevel(nil, []byte(shown), aep.LevelMetadata)
				must(t, err)
				shown = string(text)
			}
			r.send(r.allowShown(strings.Replace(shown, `"prompt":"`, `"prompt":"git log `, 1)))
			r.expect("control.rejected", `"sluicereason":"question-differs"`)
			if len(reply) > 0 {
				t.Fatalf("%s: a rejected answer led to the reply %q", level, <-reply)
			}
			r.send(r.allowShown(shown))
			r.expect("control.accepted", "")
			r.expect("attention.answered", "")
			r.expect("attention.resolved", `"answered"`)
			if got := <-reply; !strings.Contains(got, `"allow"`) {
				t.Errorf("%s: reply %q", level, got)
			}
		}
	}
}
