package aeptest

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// PostHead returns the head of a POST /events. framing has further headers, without the
// last CRLF, and must give the body's length or encoding.
func PostHead(framing string) string {
	return "POST /events HTTP/1.1\r\nHost: x\r\nAEP-Version: 0.1\r\nContent-Type: application/x-ndjson\r\n" + framing + "\r\n\r\n"
}

// Post publishes events over a connection of its own.
func (r *Rig) Post(events ...string) {
	r.T.Helper()
	body := relaytest.NDJSON(events...)
	w := r.Dial()
	w.Send(PostHead(fmt.Sprintf("Content-Length: %d", len(body))) + body)
	if got := w.Text(); !strings.HasPrefix(got, "HTTP/1.1 202 ") {
		r.T.Fatalf("POST answered %.200q", got)
	}
	w.Reset()
	r.Run()
}

// Publish posts events named by session letter and sequence, such as "a0 b7".
func (r *Rig) Publish(names string) {
	r.T.Helper()
	var events []string
	for name := range strings.FieldsSeq(names) {
		seq, err := strconv.ParseUint(name[1:], 10, 64)
		if err != nil {
			r.T.Fatal(err)
		}
		events = append(events, relaytest.Event{ID: name, Session: name[:1], Seq: seq}.JSON())
	}
	r.Post(events...)
}

// AnswerToPost publishes events under a grant, and returns what is answered at once.
func (r *Rig) AnswerToPost(name string, events ...string) string {
	w, body := r.Dial(), relaytest.NDJSON(events...)
	w.Send(PostHead(fmt.Sprintf("Authorization: Bearer t-%s\r\nContent-Length: %d", name, len(body))) + body)
	return w.Text()
}

// StartPost publishes events under a grant, and settles. The response is left unread.
func (r *Rig) StartPost(name string, events ...string) *Wire {
	w, body := r.Dial(), relaytest.NDJSON(events...)
	w.Send(PostHead(fmt.Sprintf("Authorization: Bearer t-%s\r\nContent-Length: %d", name, len(body))) + body)
	r.Settle()
	return w
}

// PublishAs is Publish under a grant, also with a history. It returns the cursor of the 202.
func (r *Rig) PublishAs(grant, names string) string {
	r.T.Helper()
	texts := map[string]string{} // TurnWindow repeats one name thousands of times
	var events []string
	for name := range strings.FieldsSeq(names) {
		if texts[name] == "" {
			e := relaytest.Event{ID: name, Session: name[:1], Capture: "full", Data: `{"text":"secret"}`}
			_, _ = fmt.Sscan(name[1:], &e.Seq)
			texts[name] = e.JSON()
		}
		events = append(events, texts[name])
	}
	w := r.StartPost(grant, events...)
	defer w.Reset()
	return regexp.MustCompile(`\r\nSluice-Cursor: (\S+)\r\n`).FindStringSubmatch(w.WantSoon(" 202 ", "Sluice-Cursor"))[1]
}

// TurnWindow pushes everything out of the live window with events of another fleet.
func (r *Rig) TurnWindow() {
	entries, _ := r.Config.Events.Capacity()
	r.PublishAs("red", strings.Repeat("z0 ", entries+1))
}
