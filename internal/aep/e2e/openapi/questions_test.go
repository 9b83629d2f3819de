package openapi

import (
	"fmt"
	"strings"

	"github.com/sluice-relay/sluice/internal/testrig/fixture"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
)

// questions takes kept questions through their life, on a relay whose budget is 1 MiB.
func (c checker) questions() {
	c.relay.AwaitProbe(c.t, "GET", "/readyz", 200, "ready\n")
	body := func(key, prompt string) string {
		return fmt.Sprintf(`{"session":"job","key":%q,"agent":"a","data":{"kind":"input","prompt":%q},"capture":"full",
			"attributes":{"sluiceproject":"shop"},"timeout_ms":60000,"taker":"t","repeatable":true,"wait_ms":0}`, key, prompt)
	}
	ask := call("POST /questions", asJSON)
	session := fixture.Submatch(c.t, `"session":"(.*?)"`, string(c.want(200, ask.with(body("denied", "Why?"))).Body))
	socket := c.relay.Socket(c.t, fixture.HelloBoth)
	socket.Say(fmt.Sprintf(`{"aep":"0.1","id":"c","type":"control.attention.respond","time":"2026-01-01T00:00:00Z","source":"urn:test","agent":"a",
		"session":%q,"subject":%[2]q,"cause":%[2]q,"data":{"answer":{"option":"deny","text":"no"}}}`, session, c.questionID(session)))
	c.awaitBody(ask.with(body("denied", "Why?")), `"by"`)
	c.want(200, ask.with(body("denied", "Another text")))
	c.want(200, ask.with(body("withdrawn", "Why?")))
	c.want(200, call("DELETE /questions?session=job&key=withdrawn"))
	next := fixture.Submatch(c.t, `"next":"(.*?)"`, string(c.want(200, call("GET /questions?limit=1")).Body))
	c.want(200, call("GET /questions?since=1h&state=withdrawn&fleet=default&page="+next))
	for _, name := range []string{"ada", "bob"} {
		c.want(200, ask.with(`{"binding":"b","from":["`+name+`"],`+body("handed", "Why?")[1:]))
	}
	c.want(200, call("GET /questions?asked_since=1h&asked_before=2100-01-01T00:00:00Z&session=job&key=handed"))
	c.want(200, call("GET /questions?by=(plain)"))

	c.want(400, call("GET /questions?state=odd"))
	c.want(400, ask.with("{}"))
	c.want(400, call("DELETE /questions"))
	c.want(409, call("DELETE /questions?session=job&key=unknown"))
	long := strings.Repeat("x", 50_000)
	for i := range 30 {
		c.relay.Do(c.t, "POST", c.relay.Bearing("POST", "/questions", "Bearer "+c.token, body(fmt.Sprint(i), long), asJSON))
	}
	c.want(409, ask.with(body("one more", long)))
}

func (c checker) questionID(session string) string {
	events := c.awaitBody(call("GET /sessions/events?last=1&session="+session), "attention.requested")
	return fixture.Submatch(c.t, `"id":"(.*?)"`, events)
}

// awaitBody repeats a request until its response has a text, and returns that response's body.
func (c checker) awaitBody(r request, text string) (body string) {
	poll.Until(c.t, r.line+" has "+text, func() bool {
		body = string(c.want(200, r).Body)
		return strings.Contains(body, text)
	})
	return body
}
