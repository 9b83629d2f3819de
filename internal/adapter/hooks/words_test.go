package hooks

import (
	"fmt"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/codec/aep"
)

const replied = aep.TypeReplied

func newWordsRig(t *testing.T) *rig {
	r := newRig(t, claudeCode)
	r.options.Words = true
	r.fire(promptHook)
	return r
}

func pieceOf(id string, index int, final bool, delta string) string {
	return fmt.Sprintf(`"message_id":%q,"index":%d,"final":%t,"delta":%s`, id, index, final, encode(delta))
}

// piece fires the installed MessageDisplay hook.
func (r *rig) piece(id string, index int, final bool, delta string) Result {
	r.t.Helper()
	return r.fireFrom(Origin{Words: true}, "MessageDisplay", pieceOf(id, index, final, delta))
}

// R2845, HOOK-10
func TestMessageIsJoinedAndThenRedacted(t *testing.T) {
	r := newWordsRig(t)
	r.expect(r.piece("m", 2, true, "Keep it."), "")
	r.expect(r.piece("m", 0, false, "-----BEGIN "+"PRIVATE KEY-----\n"), "")
	d := r.expect(r.piece("m", 1, false, strings.Repeat("MIIEvQIBADAN", 5)+"\n-----END PRIVATE KEY-----\n"), replied)
	wantJSON(t, published(d, "redacted"), `{"text":"[REDACTED:secret]\nKeep it."}`)
	wantJSON(t, published(d, "metadata"), `{}`)
	if d.Run != r.sessions["s"].Run.ID {
		t.Errorf("the message has the run %q", d.Run)
	}

	long := r.expect(r.piece("long", 0, true, strings.Repeat("word ", 4000)+"Shall I?"), replied)
	if text := published(long, "redacted")["text"].(string); len(text) > 8<<10 || !strings.HasSuffix(text, "Shall I?") {
		t.Errorf("a long message has %d bytes and ends with %q", len(text), ending(text))
	}
	r.expect(r.fireFrom(Origin{Words: true}, "MessageDisplay", pieceOf("sub", 0, true, "Hi")+","+byChild), "")
	r.options.Words = false
	r.expect(r.piece("private", 0, true, "Hi"), "")
	r.expect(r.fire("Stop", `"last_assistant_message":"Hi"`), "run.finished")
}

// R2846
func TestMessageNamesTheCallThatOvertookIt(t *testing.T) {
	r := newWordsRig(t)
	call := r.expect(r.fire(preToolUse, makeCall), "tool.requested")
	question := r.fire("PermissionRequest", makeCall).Question
	wantJSON(t, published(r.expect(r.piece("a", 0, true, "Careful"), replied), "redacted"), `{"text":"Careful","before":"`+call.ID+`"}`)
	r.answer(question, `{"option":"deny"}`)
	wantJSON(t, r.expect(r.piece("b", 0, true, "Then not"), replied).Data, `{"text":"Then not"}`)
}

// R2846, HOOK-10
func TestLastMessageComesOnceAndBeforeTheEndOfItsRun(t *testing.T) {
	const stop = `"last_assistant_message":"One\nTwo"`
	for early := range 3 { // how many pieces are ahead of Stop
		r := newWordsRig(t)
		for _, id := range []string{"a", "b"} { // the same text in two turns
			steps := []func() Result{
				func() Result { return r.piece(id, 0, false, "One\n") },
				func() Result { return r.piece(id, 1, true, "Two") },
			}
			var all Result
			for i := range 3 {
				if i == early {
					all.Events = append(all.Events, r.fire("Stop", stop).Events...)
				}
				if i < len(steps) {
					all.Events = append(all.Events, steps[i]().Events...)
				}
			}
			r.expect(all, replied+" run.finished")
			wantJSON(t, all.Events[0].Data, `{"text":"One\nTwo"}`)
			r.fire(promptHook)
		}
	}
}

// R2846, HOOK-10
func TestUnfinishedMessageEndsAtItsFirstGap(t *testing.T) {
	r := newWordsRig(t)
	r.piece("m", 0, false, "One\n")
	r.expect(r.piece("m", 1, false, strings.Repeat("x", maxMessageBytes)), "")
	r.expect(r.piece("m", 2, false, "Three\n"), "")
	r.expect(r.piece("m", maxPieces, true, "Last"), "")
	result := r.fire("Interrupt")
	r.expect(result, replied+" run.cancelled")
	wantJSON(t, published(result.Events[0], "redacted"), `{"text":"One","incomplete":true}`)
	r.expect(r.piece("m", 1, true, "Two"), "")
}

// R2847
func TestHookOfTheUserKeepsItsEvent(t *testing.T) {
	const own = "x.claude-code.session.message_display"
	r := newWordsRig(t)
	r.expect(r.fire("MessageDisplay", pieceOf("a", 0, true, "Hi")), own+" "+replied)
	r.expect(r.piece("a", 0, true, "Hi"), "")
	r.expect(r.piece("b", 0, true, "Bye"), replied)
	r.expect(r.fire("MessageDisplay", pieceOf("b", 0, true, "Bye")), own)
}
