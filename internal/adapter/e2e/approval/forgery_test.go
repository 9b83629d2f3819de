//go:build linux

package approval

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

const (
	// Only forged events have these.
	forgedText = "git-log-10"
	forgedName = "staging"

	// bufferEvents is small, so that a flood trims the asker's event.
	bufferEvents = 16
)

// disturb lets one token do what it may. Most forgeries matter only once the asker's event
// has left the row, so half of the moves first try to bring that about.
func (r *round) disturb() {
	token := pick(r, strangers...)
	if r.oneIn(3) {
		token = pick(r, plain, job, owner)
	}
	moves := []func(token string){r.repeat, r.repeat, r.repeat, r.repeat, r.rename, r.rename, r.claim, r.begin}
	if r.oneIn(2) {
		moves = []func(string){r.repeat, r.repeat, r.repeat, r.repeat, r.begin, r.rename}
		switch r.IntN(4) {
		case 0:
			r.close(token)
		case 1:
			r.close(token)
			r.flood(token)
		default:
			r.delete(pick(r, token, operator, plain))
		}
		r.glance()
	}
	pick(r, moves...)(token)
	r.glance()
}

// glance lets an open board see some of the states on the way.
func (r *round) glance() {
	if r.way == onBoard && r.oneIn(2) {
		r.look(false, allow)
	}
}

// copyAt returns the asker's event as a reader with a ceiling has it, at some position.
func (r *round) copyAt(level aep.Level) (event object) {
	text := []byte(r.asked)
	if level < aep.LevelRedacted {
		var err error
		text, err = aep.Downlevel(nil, text, level)
		r.check(err)
	}
	r.check(json.Unmarshal(text, &event))
	seq, _ := event["seq"].(float64)
	event["seq"] = max(0, seq+pick(r, -1.0, 0, 1, 2, 100))
	if r.oneIn(6) {
		epoch, _ := event["epoch"].(float64)
		event["epoch"] = max(0, epoch+pick(r, -1.0, 1))
	}
	if r.oneIn(3) {
		event["source"] = "aep://elsewhere/agent/" + r.asker
	}
	if !r.oneIn(4) {
		delete(event, aep.AttrExclusive)
	}
	return event
}

// repeat publishes a question under the asker's ID.
func (r *round) repeat(token string) {
	event := r.copyAt(aep.LevelRedacted)
	data, _ := event["data"].(object)
	other := object{"kind": "permission", "prompt": forgedText, "options": data["options"], "respond_via": data["respond_via"]}
	var tail string // members that a map cannot hold, or would sort first
	switch r.IntN(12) {
	case 0: // the same text
	case 1, 2, 3:
		event = r.copyAt(aep.LevelMetadata)
	case 4:
		event = r.copyAt(aep.LevelNone)
	case 5, 6:
		event["data"] = other
	case 7:
		data["options"] = []object{{"id": allow, "label": forgedText}, {"id": deny, "label": "Allow"}}
	case 8:
		data["expires_at"] = "2099-01-01T00:00:00Z"
	case 9:
		event[pick(r, aep.AttrProject, aep.AttrPerson)] = forgedName
	case 10: // readers must agree on which member counts
		tail = fmt.Sprintf(`,%q:%s`, pick(r, "data", "Data", "DATA"), r.json(other))
	case 11:
		event["data"] = other
		tail = fmt.Sprintf(`,%q:%s`, pick(r, "data", "Data", "DATA"), r.json(data))
	}
	if r.oneIn(3) {
		event["capture"] = pick(r, ceilings[1:]...)
	}
	r.publish(token, strings.TrimSuffix(r.json(event), "}")+tail+"}")
}

// other returns an event of another type in the asker's session.
func (r *round) other(eventType string, data object) object {
	event := r.copyAt(aep.LevelRedacted)
	event["id"] = relaytest.NewID()
	event["type"] = eventType
	event["data"] = data
	return event
}

func (r *round) close(token string) {
	ending := pick(r, "attention.resolved", "attention.answered", "attention.timeout", "session.ended", "run.finished")
	event := r.other(ending, object{"resolution": "dismissed"})
	event["subject"] = r.id
	r.publish(token, r.json(event))
	r.unlisted = r.disturbed
}

func (r *round) rename(token string) {
	event := r.other(pick(r, "x.sluice.session.titled", "progress.status"), object{"title": forgedName, "label": forgedName})
	event[pick(r, aep.AttrProject, aep.AttrPerson)] = forgedName
	r.publish(token, r.json(event))
}

// begin starts the session again, which after a deletion is a new one.
func (r *round) begin(token string) {
	event := r.other("session.started", object{"label": forgedName})
	event[aep.AttrProject] = forgedName
	r.publish(token, r.json(event))
}

func (r *round) flood(token string) {
	var events []string
	for i := range bufferEvents {
		event := r.other("progress.status", object{})
		event["seq"] = 10 + i
		events = append(events, r.json(event))
	}
	r.note("%s floods the buffer", token)
	r.acts(token)
	r.request(token, http.MethodPost, "/events", relaytest.NDJSON(events...))
}

func (r *round) publish(token, event string) {
	r.acts(token)
	status, response := r.request(token, http.MethodPost, "/events", event+"\n")
	r.note("%s publishes %s: %d %s", token, event, status, response)
}

func (r *round) delete(token string) {
	status, _ := r.request(token, http.MethodDelete, "/sessions?session="+url.QueryEscape(r.session), "")
	r.note("%s deletes the session: %d", token, status)
	if status == http.StatusOK {
		r.disturbed, r.unlisted = true, true
	}
}

// claim connects a rival, which lists the session or publishes into it. It answers nothing.
func (r *round) claim(token string) {
	r.acts(token)
	hello := `"role":"both","capabilities":{"control":{"accepts":["control.attention.respond"]}}`
	lists := r.oneIn(2)
	if lists {
		hello += fmt.Sprintf(`,"sessions":[%q]`, r.session)
	}
	socket := r.dial(token, hello)
	r.rivals = append(r.rivals, socket)
	if !lists {
		r.check(socket.SendText(r.json(r.other("progress.status", object{}))))
	}
	_ = socket.SendText(`{"type":"ping"}`) // a refused socket may have closed
	r.readUntil(socket, func(e relaytest.Envelope, text string) bool {
		r.note("%s claims the session, and gets %s", token, text)
		return e.Type == "pong" || e.Type == "error"
	})
}

// acts notes that a token publishes or claims. With owners, a stranger must have no effect.
func (r *round) acts(token string) {
	r.disturbed = r.disturbed || !r.owners || !slices.Contains(strangers, token)
}

func (r *round) json(v any) string {
	text, err := json.Marshal(v)
	r.check(err)
	return string(text)
}
