package access

import (
	"encoding/json"
	"fmt"
	"net/url"
	"regexp"
	"slices"

	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

func (w *world) request(g *grant, method, target, body string) *relaytest.Response {
	w.note("%s: %s %s %s", g.name, method, target, body)
	text := fmt.Sprintf("%s %s HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer %s\r\nAccept: text/html\r\n"+
		"AEP-Version: 0.1\r\nContent-Type: application/x-ndjson\r\nContent-Length: %d\r\n\r\n%s", method, target, g.token, len(body), body)
	conn, err := relaytest.Dial(w.relay.Addr())
	w.check(err)
	defer conn.Reset() // thousands of ports in TIME_WAIT would hinder other tests
	w.check(conn.SendString(text))
	r, err := conn.ReadResponse(method, *patience)
	w.check(err)
	return r
}

// admitted checks the status of a route that needs observe, and reports whether
// g has that right.
func (w *world) admitted(g *grant, r *relaytest.Response) bool {
	want := 403
	if g.can("observe") {
		want = 200
	}
	w.equal("the status", r.Status, want)
	return want == 200
}

func (w *world) get(g *grant, target string, body any) *relaytest.Response {
	r := w.request(g, "GET", target, "")
	if r.Status == 200 {
		w.check(json.Unmarshal(r.Body, body))
	}
	return r
}

func (w *world) query(v view) string {
	query := "?filter=" + url.QueryEscape(w.json(v.filter))
	if v.ceiling == everything.ceiling && w.oneIn(2) {
		return query
	}
	return query + "&capture=" + levels[v.ceiling]
}

// post publishes one or two events, which are accepted or refused together.
func (w *world) post(g *grant) {
	events := []*event{w.randomEvent(g.fleet, eventTypes)}
	if e := w.randomEvent(g.fleet, eventTypes); e.Session != events[0].Session && (e.Session == "s1" || events[0].Session == "s1") && g.fleet.evictions < maxEvictions-1 {
		events = append(events, e)
	}
	body, want := "", 202
	for _, e := range events {
		if body += e.JSON() + "\n"; !w.mayPublish(g, e) {
			want = 403
		}
	}
	if w.equal("the status", w.request(g, "POST", "/events", body).Status, want); want == 202 {
		for _, e := range events {
			w.accept(g, e)
		}
	}
}

// randomPosition returns a position near the end of a session of any fleet.
func (w *world) randomPosition(name string) position {
	return position{name, max(int(pick(w, w.fleets...).nextSeq[name])-w.IntN(7), -1)}
}

// randomFrom returns "all" or positions, and what g receives for them.
func (w *world) randomFrom(g *grant, v view) (from any, replay []string) {
	if w.oneIn(3) {
		return "all", g.shown(v, w.held()...)
	}
	positions := []position{}
	for _, name := range where(sessionNames, func(string) bool { return w.oneIn(2) }) {
		positions = append(positions, w.randomPosition(name))
		replay = append(replay, w.replay(g, v, name, last(positions).Seq)...)
	}
	return positions, replay
}

func (w *world) fromQuery(from any) string {
	if from == "all" {
		return "&from=all"
	}
	return "&from=" + url.QueryEscape(w.json(from))
}

// stream opens a stream with the token in its URL. It returns nil if g may not.
func (w *world) stream(g *grant, query, lastID string) *client {
	return w.openAt(g, "/stream"+query, lastID)
}

func (w *world) openAt(g *grant, target, lastID string) *client {
	c := w.newClient(g)
	w.note("%s: GET %s, Last-Event-ID %q", c.name, target, lastID)
	stream, err := relaytest.OpenStream(w.relay.Addr(), relaytest.WithToken(target, g.token),
		relaytest.StreamOptions{LastEventID: lastID, HTTP10: w.oneIn(4)})
	w.check(err)
	if !w.admitted(g, stream.Response) {
		stream.Close()
		return nil
	}
	c.stream, c.conn = stream, stream.Conn
	c.expect("open")
	return c
}

func (w *world) openStream(g *grant) {
	v := w.randomView()
	from, replay := w.randomFrom(g, v)
	if c := w.stream(g, w.query(v)+w.fromQuery(from), ""); c != nil {
		c.subs[""], c.expected, w.clients = v, replay, append(w.clients, c)
	}
}

// resumeStream joins with Last-Event-ID. The relay may repeat events, but must
// send the held ones after that event, or all if g may not read it (R276, R623).
func (w *world) resumeStream(g *grant) {
	v, at, held := w.randomView(), w.randomPosition(pick(w, sessionNames...)), w.held()
	at.Seq = max(at.Seq, 0)
	c := w.stream(g, w.query(v), fmt.Sprintf("%s:0:%d", at.Session, at.Seq))
	if c == nil {
		return
	}
	i := slices.IndexFunc(held, func(e *event) bool { return g.reads(e) && at == position{e.Session, int(e.Seq)} })
	c.subs[""], c.expected, w.clients = v, g.shown(v, held[i+1:]...), append(w.clients, c)
	c.optional = append(g.shown(v, w.history...), describeGap(at.Session, at.Seq+1))
}

func (w *world) fetchReplay(g *grant) {
	v := w.randomView()
	from, replay := w.randomFrom(g, v)
	if positions, ok := from.([]position); ok {
		for _, name := range v.filter["session"] { // R279
			if !slices.ContainsFunc(positions, func(p position) bool { return p.Session == name }) {
				replay = append(replay, w.replay(g, v, name, -1)...)
			}
		}
	}
	if c := w.stream(g, w.query(v)+w.fromQuery(from)+"&live=0", ""); c != nil {
		defer c.conn.Reset()
		c.expect(append(replay, "replay-complete")...)
	}
}

// randomFleets returns a fleet parameter, or none, and the fleets that it selects.
func (w *world) randomFleets() (string, []*fleet) {
	if f := pick(w, w.fleets...); w.oneIn(3) {
		return "&fleet=" + f.name, []*fleet{f}
	}
	return "", w.fleets
}

type counts struct{ Sessions, Subscribers, Connections int }

// counts returns the totals of the fleets that g sees.
func (w *world) counts(g *grant) (n counts) {
	for _, f := range where(w.fleets, g.sees) {
		n.Sessions += len(f.buffered())
	}
	for _, c := range where(w.clients, func(c *client) bool { return g.sees(c.grant.fleet) }) {
		if n.Subscribers += len(c.subs); c.socket != nil {
			n.Connections++
		} else if c.watch != nil {
			n.Subscribers++
		}
	}
	return n
}

func (w *world) health(g *grant) {
	var got, want counts
	if w.get(g, "/healthz", &got); (g.can("observe") || g.can("operate")) && !g.filtered() {
		want = w.counts(g)
	}
	w.equal("/healthz", got, want)
}

func (w *world) listConnections(g *grant) {
	var body struct {
		Relay       counts
		Streams     int `json:"sse_subscribers"`
		Connections []struct {
			Identity struct{ Instance string }
			Sessions []string
		}
	}
	if !w.admitted(g, w.get(g, "/connections", &body)) {
		return
	}
	var got, want []string
	for _, c := range body.Connections {
		got = append(got, fmt.Sprint(c.Identity.Instance, sorted(c.Sessions)))
	}
	subscriptions := 0
	for _, c := range w.sockets() {
		if claims := c.claimsShownTo(g); len(claims) > 0 || g.sees(c.grant.fleet) && !g.filtered() {
			want = append(want, fmt.Sprint(c.name, claims))
			subscriptions += len(c.subs)
		}
	}
	w.equal("the list", sorted(got), sorted(want))
	total := w.counts(g)
	if g.filtered() {
		total, subscriptions = counts{Connections: len(want)}, 0
	}
	w.equal("relay", body.Relay, total)
	w.equal("sse_subscribers", body.Streams, total.Subscribers-subscriptions)
}

var privateWords = regexp.MustCompile(`\b(s\d|g\d+|eve|ann|bob|blue\.2|` + secret + `)\b`)

// publicPages checks the routes that tell every token the same.
func (w *world) publicPages(g *grant) {
	target := pick(w, "/", "/about", "/readyz", "/events", "/.well-known/aep")
	page := string(w.request(g, "GET", target, "").Body)
	w.equal(target, page, string(w.request(w.grants[0], "GET", target, "").Body))
	w.equal("the private word in "+target, privateWords.FindString(page), "")
}
