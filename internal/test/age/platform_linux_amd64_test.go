package age

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/auth/signed"
	"github.com/sluice-relay/sluice/internal/testrig/fixture"
)

const (
	fleetsInUse    = 20
	peoplePerFleet = 4
)

// fleet is a customer, and what the relay should know of it.
type fleet struct {
	name   string
	people []string
	tokens map[time.Time]int64 // input tokens, by day
	left   time.Time           // when it last did
}

// platform plays the customers of one relay. Each day a fleet leaves and another comes.
// The first fleet never leaves.
type platform struct {
	t      *testing.T
	clock  *clock
	relay  *relay
	signer *signed.Signer
	random *rand.Rand
	serial int

	active, departed []*fleet // an erased fleet is in neither
}

func newPlatform(t *testing.T) *platform {
	private, public, err := signed.GenerateKey()
	fixture.NoError(t, err)
	p := &platform{t: t, clock: newClock(t), random: rand.New(rand.NewPCG(1, 1))}
	p.signer, err = signed.NewSigner(private)
	fixture.NoError(t, err)
	p.relay = startRelay(t, p.clock, public)
	for range fleetsInUse {
		p.active = append(p.active, p.newFleet())
	}
	return p
}

func (p *platform) newName(kind string) string {
	p.serial++
	return fmt.Sprintf("%s-%d", kind, p.serial)
}

func (p *platform) newFleet() *fleet {
	f := &fleet{name: p.newName("fleet"), tokens: map[time.Time]int64{}}
	for range peoplePerFleet {
		f.people = append(f.people, p.newName("person"))
	}
	return f
}

func (p *platform) oneIn(n int) bool { return p.random.IntN(n) == 0 }

func (p *platform) anyFleet() *fleet { return p.active[p.random.IntN(fleetsInUse)] }

func (p *platform) anyPerson(f *fleet) string { return f.people[p.random.IntN(peoplePerFleet)] }

func (p *platform) token(f *fleet, person string) string {
	now := p.clock.now()
	token, err := p.signer.Sign(signed.Claims{
		Subject: person, Fleet: f.name, May: []string{"publish", "observe"}, IssuedAt: now, Expires: now.Add(time.Hour),
	})
	fixture.NoError(p.t, err)
	return token
}

func (p *platform) playDay() {
	p.clock.nextDay()
	streams := p.subscribe(p.anyFleet())
	requests := []request{p.export(p.anyFleet())}
	for _, f := range p.active {
		requests = append(requests, p.session(f))
	}
	p.send(requests...)
	for _, stream := range streams {
		_ = stream.Body.Close()
	}

	p.anyFleet().people[p.random.IntN(peoplePerFleet)] = p.newName("person")
	p.replaceFleet()
}

// send makes its requests together, so that they share commits.
func (p *platform) send(requests ...request) {
	failures := make([]error, len(requests))
	var sending sync.WaitGroup
	for i, q := range requests {
		sending.Go(func() { _, failures[i] = p.relay.do(q) })
	}
	sending.Wait()
	fixture.NoError(p.t, errors.Join(failures...))
}

// subscribe lists a fleet's sessions, watches them, and follows them with a filter that
// nobody has had before.
func (p *platform) subscribe(f *fleet) (streams []*http.Response) {
	person := p.anyPerson(f)
	token := p.token(f, person)
	p.send(request{method: http.MethodGet, target: "/sessions", token: token})
	filter := url.QueryEscape(fmt.Sprintf(`{"sluiceperson":[%q,%q]}`, person, p.newName("nobody")))
	for _, target := range []string{"/sessions?watch=1", "/stream?since=2d&filter=" + filter} {
		stream, err := p.relay.open(request{method: http.MethodGet, target: target, token: token})
		fixture.NoError(p.t, err)
		streams = append(streams, stream)
	}
	return streams
}

// session returns all events of a new session. Some agents die, even with an open question.
func (p *platform) session(f *fleet) request {
	name, person := p.newName("session"), p.anyPerson(f)
	var events []string
	add := func(kind, members string) {
		events = append(events, fmt.Sprintf(
			`{"aep":"0.1","id":"%s.%d","seq":%[2]d,"session":%[1]q,"type":%[3]q,"time":%q,"source":"aep://%s-laptop/agent",`+
				`"agent":"agent","run":"r1","sluiceperson":%[5]q,"capture":"full",%s}`,
			name, len(events), kind, p.clock.now().Format(time.RFC3339), person, members))
	}
	add("session.started", `"data":{}`)
	add("run.started", `"data":{}`)
	for range 2 + p.random.IntN(5) {
		add("tool.completed", fmt.Sprintf(`"data":{"tool":{"name":"Bash"},"result":%q}`, strings.Repeat("ok ", 60)))
	}
	add("x.sluice.usage.reported", fmt.Sprintf(`"data":{"gen_ai.request.model":"large","gen_ai.usage.input_tokens":%d}`, p.spend(f)))
	if p.oneIn(10) {
		add("attention.requested", `"severity":"notice","data":{"kind":"permission","prompt":"Deploy?"}`)
	} else if !p.oneIn(10) {
		add("run.finished", `"data":{}`)
		add("session.ended", `"data":{}`)
	}
	return request{http.MethodPost, "/events", p.token(f, person), "application/x-ndjson", strings.Join(events, "\n")}
}

// export returns a new session's call of a model, as an OpenTelemetry span.
func (p *platform) export(f *fleet) request {
	session := p.newName("traced")
	body := fmt.Sprintf(`{"resourceSpans":[{"resource":{"attributes":[{"key":"service.name","value":{"stringValue":"app"}}]},
		"scopeSpans":[{"spans":[{"traceId":"%032x","spanId":"%016[1]x","name":"chat",
		"startTimeUnixNano":"%d","endTimeUnixNano":"%[2]d","attributes":[
			{"key":"gen_ai.operation.name","value":{"stringValue":"chat"}},
			{"key":"gen_ai.conversation.id","value":{"stringValue":%q}},
			{"key":"gen_ai.request.model","value":{"stringValue":"small"}},
			{"key":"gen_ai.usage.input_tokens","value":{"intValue":"%d"}}]}]}]}]}`,
		p.serial, p.clock.now().UnixNano(), session, p.spend(f))
	return request{http.MethodPost, "/v1/traces", p.token(f, p.anyPerson(f)), "application/json", body}
}

// spend returns a number of input tokens, and counts it for today.
func (p *platform) spend(f *fleet) int64 {
	tokens := 1 + p.random.Int64N(50_000)
	f.tokens[p.clock.today()] += tokens
	return tokens
}

// replaceFleet lets a fleet leave, and sometimes erases it. Sometimes the one that takes
// its place has been here before.
func (p *platform) replaceFleet() {
	place := 1 + p.random.IntN(fleetsInUse-1)
	leaving := p.active[place]
	if len(p.departed) > 0 && p.oneIn(10) {
		i := p.random.IntN(len(p.departed))
		p.active[place] = p.departed[i]
		p.departed = slices.Delete(p.departed, i, i+1)
	} else {
		p.active[place] = p.newFleet()
	}

	if p.oneIn(10) {
		p.send(request{method: http.MethodDelete, target: "/fleets?fleet=" + leaving.name, token: operatorToken})
		return
	}
	leaving.left = p.clock.now()
	p.departed = append(p.departed, leaving)
}
