package keeper_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/codec/approval"
	"github.com/sluice-relay/sluice/codec/form"
)

// formOf returns the data of a form.
func formOf(fields ...object) object {
	data := permission("Refund?")
	data["kind"] = "form"
	data["fields"] = fields
	return data
}

// refund returns the members of a request for a form.
func refund(capture string) object {
	data := formOf(
		object{"id": "euros", "type": "number", "min": 1, "max": 120, "required": true},
		object{"id": "note", "type": "string", "required": true},
	)
	data["context"] = object{"defaults": object{"euros": 119, "note": "SECRET"}}
	return object{"data": data, "capture": capture}
}

func allowWith(q event, euros json.Number) object {
	return answerTo(q, object{"values": object{"euros": euros, "note": "SECRET too"}})
}

const refundValues = `"values":{"euros":80,"note":"SECRET too"}`

func (n *node) get(who, path string) string { return n.send(who, "GET "+path, "").Text() }

func wantNone(t *testing.T, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if strings.Contains(text, part) {
			t.Fatalf("%s in %.2000s", part, text)
		}
	}
}

// Covers R5010, R5022 and R5091.
func TestAFormIsAllowedWithFittingValues(t *testing.T) {
	withNode(t, func(t *testing.T, n *node) {
		n.want("k", "400", object{"data": formOf(object{"id": "way", "type": "select", "required": true})})
		declinable := formOf(object{"id": "a", "type": "boolean", "required": true})
		declinable["options"] = []object{{"id": "decline"}}
		n.want("k", "400", object{"data": declinable})

		asked := refund("full")
		q := n.open("k", asked)
		n.command("ada", allow(q), "invalid")
		n.command("ada", allowWith(q, "121"), "invalid")
		n.command("phone", allowWith(q, "80"), approval.ReasonTextWithheld)
		wantParts(t, n.events("k")[3].text, `field \"euros\" must be a number from 1 to 120`)
		n.want("k", "open", asked)

		n.command("ada", allowWith(q, "8.000000000000000000001e1"), "accepted")
		n = n.restart(&file{})
		const answer = `"answer":{"option":"allow",` + refundValues + `}`
		wantParts(t, n.want("k", "allow by ada", asked).Body, answer)
		n.wantEvents("k", "rejected rejected rejected:text-withheld accepted answered resolved ended")
		wantParts(t, n.events("k")[6].text, answer)
		wantNone(t, n.want("k", "taken", asked).Body, "values")

		q = n.open("no", asked)
		n.command("phone", answerTo(q, object{"option": "deny", "values": object{}}), "accepted")
		wantNone(t, n.want("no", "deny by phone", asked).Body, "values")
	})
}

// Covers R5021, R5026, R5051 and R5090.
func TestAFormsValuesAreContent(t *testing.T) {
	withNode(t, func(t *testing.T, n *node) {
		n.load(false, map[string]string{"guest": "may = ['observe']\ncapture = 'redacted'"})
		n.command("ada", allowWith(n.open("k", refund("redacted")), "80"), "accepted")
		const events = "/stream?cursor=start&live=0"
		wantParts(t, n.get("ada", "/questions"), refundValues)
		wantParts(t, n.get("guest", events), `"euros":119`)
		wantNone(t, n.get("phone", events), `"euros":119`, "SECRET")
		for _, who := range []string{"guest", "phone"} {
			wantParts(t, n.get(who, "/questions"), `"option":"allow"`)
			wantNone(t, n.get(who, "/questions"), "values")
			wantNone(t, n.get(who, events), "too")
		}

		n.delete("job")
		n.pass(time.Minute)
		wantNone(t, n.get("ada", "/questions")+n.get("ada", events)+string(n.stored()[0].Data), "values", "SECRET")
	})
}

// Covers R5024.
func TestAFormHasRoomForItsLargestAnswer(t *testing.T) {
	withNode(t, func(t *testing.T, n *node) {
		var fields []object
		values := object{}
		for i := range form.MaxFields {
			id := fmt.Sprint(i, strings.Repeat("i", 1000))
			fields = append(fields, object{"id": id, "type": "string", "required": true})
			values[id] = strings.Repeat("\x01", form.MaxStringBytes)
		}
		asked := object{"data": formOf(fields...)}
		q := n.open("k", asked)
		charged := n.stored()[0].Charge
		n.command("ada", answerTo(q, object{"values": values}), "accepted")
		if used := n.stored()[0].Charge; used > charged {
			t.Errorf("the record has grown from %d to %d bytes", charged, used)
		}
		wantParts(t, n.want("k", "allow by ada", asked).Body, encode(values))
	})
}
