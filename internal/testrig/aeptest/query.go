package aeptest

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/aep/hub"
	"github.com/sluice-relay/sluice/internal/aep/listing"
	"github.com/sluice-relay/sluice/internal/auth"
)

// RuleMaxQueries is how many of a fleet's queries may wait.
const RuleMaxQueries = 256 // R60

// RuleMaxListedQuestions is how many of a session's open questions are listed.
const RuleMaxListedQuestions = 10 // R60

// Ask sends a request without waiting for the response.
func (r *Rig) Ask(request string, headers ...string) *Wire {
	w := r.Dial()
	w.Send(request + " HTTP/1.1\r\nHost: localhost\r\n" + strings.Join(append(headers, "\r\n"), "\r\n"))
	return w
}

// AnswerToGet requests a path under a grant, and returns what is answered at once.
func (r *Rig) AnswerToGet(name, path string) string {
	w := r.Dial()
	w.Send("GET " + path + "?access_token=t-" + name + " HTTP/1.1\r\nHost: x\r\n\r\n")
	return w.Text()
}

// WantResponse wants the response to contain each part and to allow all origins, and a
// 200 to be JSON. It returns the body.
func (w *Wire) WantResponse(want ...string) string {
	w.Rig.T.Helper()
	got := w.Text()
	for _, part := range append(want, "Access-Control-Allow-Origin: *") {
		if !strings.Contains(got, part) {
			w.Rig.T.Errorf("no %.300s in %.1500s", part, got)
		}
	}
	_, body, _ := strings.Cut(got, "\r\n\r\n")
	if strings.HasPrefix(got, "HTTP/1.1 200") && !json.Valid([]byte(body)) {
		w.Rig.T.Errorf("not JSON: %.1500s", body)
	}
	return body
}

// QueryRig passes the results of queries through a channel, because only the
// test's goroutine may touch a simulated loop.
type QueryRig struct {
	*Rig
	Hops chan func()
}

// NewQueryRig returns a rig without tokens and without a history.
func NewQueryRig(t *testing.T) QueryRig {
	t.Helper()
	r := QueryRig{NewRig(t, 1<<20), make(chan func(), RuleMaxQueries)}
	r.Loop.BindHop(func(f func()) { r.Hops <- f })
	return r
}

// Queue returns the query queue of the readers of all fleets.
func (r QueryRig) Queue() *listing.Queue {
	ln, _ := r.Queries.QueueOf(&auth.Grant{AllFleets: true})
	return ln
}

// HoldTurn keeps queries from reading until release is called.
func (r QueryRig) HoldTurn() (release func()) {
	held, released := make(chan struct{}), make(chan struct{})
	go r.Queries.InTurn(r.Queue(), func() {
		close(held)
		<-released
	})
	<-held
	return func() { close(released) }
}

// AwaitQueries runs the loop until all queries of the Queue are answered.
func (r QueryRig) AwaitQueries() {
	for ln := r.Queue(); ln.Count() > 0; {
		(<-r.Hops)()
		r.Run()
	}
}

// Get checks that the response contains each of want, and returns its body.
func (r QueryRig) Get(target string, want ...string) string {
	r.T.Helper()
	w := r.Ask("GET " + target)
	r.AwaitQueries()
	return w.WantResponse(want...)
}

// Delete sends DELETE /sessions?query, and waits for the response. It is left unread.
func (r QueryRig) Delete(query string, headers ...string) *Wire {
	w := r.Ask("DELETE /sessions?"+query, headers...)
	if len(w.Received()) == 0 { // not refused
		(<-r.Hops)()
		r.Run()
	}
	return w
}

// RowRig writes to the default fleet and reads its rows.
type RowRig struct {
	QueryRig
	Fleet *hub.Fleet
}

// NewRowRig returns a rig without tokens and without a history.
func NewRowRig(t *testing.T) RowRig {
	t.Helper()
	r := NewQueryRig(t)
	return RowRig{r, r.Hub.StoredFleet(auth.DefaultFleet)}
}

// Write ingests events without a request, and does not run the loop.
func (r RowRig) Write(events ...string) {
	for _, text := range events {
		r.Store.Ingest(r.Fleet, r.Fleet.Key.Entry(Parsed(r.T, text)))
	}
}

// RowText returns a session's row as text, or "" if it has none.
func (r *Rig) RowText(f *hub.Fleet, session string, ceiling aep.Ceiling) string {
	row, ok := r.Watches.RowOf(f, session)
	if !ok {
		return ""
	}
	return string(row.AppendFrame(nil, ceiling))
}
