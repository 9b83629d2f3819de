package clients

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"
)

// keptRequest is what a scripted relay notes of a request.
type keptRequest struct {
	Taker string
	Wait  int `json:"wait_ms"`
	conn  string
}

// scriptedReply is a status and a body. The status 0 drops the connection.
type scriptedReply struct {
	status int
	body   string
}

var scriptedAllow = scriptedReply{http.StatusOK, `{"state":"answered","answer":{"option":"allow"},"by":"alice"}`}

func scriptedOpen(expiry time.Time) scriptedReply {
	return scriptedReply{http.StatusOK, `{"state":"open","expires_at":"` + expiry.UTC().Format(time.RFC3339) + `"}`}
}

// script connects a client to a server that gives these replies, and then repeats the last.
// The function returns the requests so far.
func (m *team) script(options object, replies ...scriptedReply) (*driver, func() []keptRequest) {
	var mu sync.Mutex
	var requests []keptRequest
	server := startRecorder(m.t, func(w http.ResponseWriter, r *http.Request) {
		request := keptRequest{conn: r.RemoteAddr}
		if err := json.NewDecoder(r.Body).Decode(&request); err != nil {
			return // the client has given up
		}
		mu.Lock()
		reply := replies[min(len(requests), len(replies)-1)]
		requests = append(requests, request)
		mu.Unlock()
		if reply.status == 0 {
			panic(http.ErrAbortHandler)
		}
		w.Header().Set("Content-Type", "text/plain; charset=utf-8")
		w.Header().Set("Access-Control-Allow-Origin", "*")
		w.WriteHeader(reply.status)
		_, _ = fmt.Fprint(w, reply.body) // the test notices what is missing
	})
	d := m.driver("SLUICE_URL="+server.URL, "AEP_TOKEN=token")
	d.do("connect", options)
	return d, func() []keptRequest {
		mu.Lock()
		defer mu.Unlock()
		return requests
	}
}

// Covers R5073.
func TestTheRetriesOfAKeptQuestionNameOneTaker(t *testing.T) {
	forEachClient(t, func(t *testing.T, team *team) {
		d, seen := team.script(nil, scriptedReply{}, scriptedOpen(time.Now().Add(day)),
			scriptedReply{http.StatusNotFound, "an old node"}, scriptedReply{http.StatusOK, "<html>"}, scriptedAllow)
		for range 2 {
			d.askKept("k").wantAnswer(allowedByAlice)
		}
		requests := seen()
		if len(requests) != 6 || requests[0].Wait != 0 || requests[2].Wait == 0 {
			t.Fatalf("the requests are %+v, want six, of which the third waits", requests)
		}
		for i, r := range requests {
			if isFirstCall := i < 5; (r.Taker == requests[0].Taker) != isFirstCall {
				t.Errorf("request %d has the taker %q, and the first has %q", i, r.Taker, requests[0].Taker)
			}
		}
	})
}

// The lost response may have had the Allow, which only this call can still get.
//
// Covers R5073, R5074.
func TestAnOldNodeEndsAKeptQuestionOnlyAtItsFirstRequest(t *testing.T) {
	forEachClient(t, func(t *testing.T, team *team) {
		old := scriptedReply{http.StatusNotFound, "an old node"}
		d, _ := team.script(nil, old, scriptedReply{http.StatusBadGateway, "lost"}, old, scriptedAllow)
		wantCause(t, d.askKept("k").fails("refused"), "upgrade")
		d.askKept("k").wantAnswer(allowedByAlice)
	})
}

// Covers R5071.
func TestAReplyWithoutItsAnswerDecidesNothing(t *testing.T) {
	forEachClient(t, func(t *testing.T, team *team) {
		d, _ := team.script(nil, scriptedReply{http.StatusOK, `{"state":"answered"}`}, scriptedAllow)
		d.askKept("k").wantAnswer(allowedByAlice)
	})
}

// Covers R5073.
func TestAnOutageAfterTheExpiryEndsTheWait(t *testing.T) {
	forEachClient(t, func(t *testing.T, team *team) {
		d, _ := team.script(object{"timeout": 500}, scriptedOpen(time.Now()), scriptedReply{http.StatusServiceUnavailable, "away"})
		d.askKept("k").fails("unreachable")
		d.askKept("k").fails("unreachable") // at its first request, which is no held answer
	})
}

// Covers R5070, R5074.
func TestKeptQuestionsShareConnections(t *testing.T) {
	forEachClient(t, func(t *testing.T, team *team) {
		const count = 20
		d, seen := team.script(nil, scriptedReply{http.StatusConflict, "the budget is spent"}, scriptedAllow)
		wantCause(t, d.askKept("k").fails("refused"), "the budget is spent")
		for range count {
			d.askKept("k").wantAnswer(allowedByAlice)
		}
		conns := map[string]bool{}
		for _, r := range seen() {
			conns[r.conn] = true
		}
		if len(conns) > count/2 {
			t.Errorf("%d calls use %d connections", count, len(conns))
		}
	})
}

// Covers R5074.
func TestBadArgumentsOfAKeptQuestionSendNothing(t *testing.T) {
	forEachClient(t, func(t *testing.T, team *team) {
		d, seen := team.script(nil, scriptedAllow)
		d.begin("ask", object{"session": "job", "prompt": prompt, "wait": false}).fails("usage")
		d.begin("ask", object{"session": "job", "prompt": prompt, "repeatable": true}).fails("usage")
		bad := []object{{"digest_optional": true}, {"from": []string{}}, {"prompt": ""}}
		if team.client != "go" { // it cannot tell a zero value from none, and leaves the limits to the relay
			bad = append(bad, object{"key": ""}, object{"addressed": false},
				object{"timeout": (91 * day).Milliseconds()}, object{"prompt": strings.Repeat("x", 64<<10)})
		}
		for _, options := range bad {
			d.askKept("k", options).fails("usage")
		}
		d.begin("withdraw", object{"session": "job", "key": ""}).fails("usage")
		if requests := seen(); len(requests) > 0 {
			t.Errorf("the client has sent %+v", requests)
		}
		d.askKept("k").wantAnswer(allowedByAlice)
	})
}

// Covers R5074.
func TestARenewableTokenDoesNotRetryAnotherAskersKey(t *testing.T) {
	forEachClient(t, func(t *testing.T, team *team) {
		renewable := object{"token_from": team.write("token", "token")}
		d, _ := team.script(renewable, scriptedReply{http.StatusForbidden, "another asker has this key"}, scriptedAllow)
		wantCause(t, d.askKept("k").fails("unauthorized"), "another asker")
	})
}

// Covers R5016 and R5073.
func TestARefusedWaitEndsNoAsk(t *testing.T) {
	forEachClient(t, func(t *testing.T, team *team) {
		open, refused := scriptedOpen(time.Now().Add(day)), scriptedReply{http.StatusTooManyRequests, "too many requests wait for answers"}
		d, _ := team.script(nil, open, refused, open, refused, scriptedAllow)
		d.askKept("k").wantAnswer(allowedByAlice)
	})
}
