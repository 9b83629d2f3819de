package codexlink

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/coder/websocket"

	"github.com/sluice-relay/sluice/internal/testrig/poll"
)

// daemon imitates the little of Codex's daemon that a Link uses. "make test-agents"
// runs the real one.
type daemon struct {
	t      *testing.T
	socket string

	mu      sync.Mutex
	conn    *websocket.Conn
	got     []string          // calls as "method thread", and replies as they came
	pending string            // the request that a subscription repeats
	parents map[string]string // of the loaded threads
	turns   []object          // the latest turn at each call; the last one stays
	ended   []string          // what the handler got
}

func startDaemon(t *testing.T, parents map[string]string) *daemon {
	dir, err := os.MkdirTemp("", "cx") // a test's own directory is too long for a socket
	if err != nil {
		t.Fatal(err)
	}
	d := &daemon{t: t, socket: filepath.Join(dir, "s"), parents: parents, turns: []object{{"id": "t", "status": "inProgress"}}}
	listener, err := net.Listen("unix", d.socket)
	if err != nil {
		t.Fatal(err)
	}
	server := &http.Server{Handler: d}
	go func() { _ = server.Serve(listener) }()
	t.Cleanup(func() {
		_ = server.Close()
		_ = os.RemoveAll(dir)
	})
	return d
}

func (d *daemon) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	conn, err := websocket.Accept(w, r, nil)
	if err != nil {
		return
	}
	defer func() { _ = conn.CloseNow() }()
	d.mu.Lock()
	d.conn = conn
	d.mu.Unlock()
	for {
		_, text, err := conn.Read(context.Background())
		if err != nil {
			return
		}
		for _, reply := range d.handle(text) {
			d.send(reply)
		}
	}
}

func (d *daemon) handle(text []byte) (replies []string) {
	var m struct {
		ID     json.RawMessage
		Method string
		Params struct {
			ThreadID     string
			Capabilities struct{ ExperimentalAPI bool }
		}
	}
	_ = json.Unmarshal(text, &m)
	d.mu.Lock()
	defer d.mu.Unlock()
	if m.Method == "" {
		d.got = append(d.got, string(text))
		return nil
	}
	d.got = append(d.got, m.Method+" "+m.Params.ThreadID)
	var result any = object{}
	switch m.Method {
	case "initialize":
		if !m.Params.Capabilities.ExperimentalAPI { // R2072
			d.t.Error("the client would not be told of extra permissions")
		}
	case "initialized":
		return nil
	case "thread/loaded/list":
		var ids []string
		for id := range d.parents {
			ids = append(ids, id)
		}
		result = object{"data": ids}
	case "thread/read":
		result = object{"thread": object{"parentThreadId": d.parents[m.Params.ThreadID], "status": object{"type": "active"}}}
	case "thread/turns/list":
		result = object{"data": d.turns[:1]}
		if len(d.turns) > 1 {
			d.turns = d.turns[1:]
		}
	case "thread/resume":
		replies = append(replies, d.pending)
	}
	response, _ := json.Marshal(object{"id": m.ID, "result": result})
	return append(replies, string(response))
}

func (d *daemon) send(text string) {
	d.mu.Lock()
	conn := d.conn
	d.mu.Unlock()
	_ = conn.Write(context.Background(), websocket.MessageText, []byte(text))
}

func (d *daemon) announce(flags string) {
	d.send(`{"method":"thread/status/changed","params":{"threadId":"a","status":{"type":"active","activeFlags":[` + flags + `]}}}`)
}

func (d *daemon) received(prefix string) []string {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(d.got), func(s string) bool { return !strings.HasPrefix(s, prefix) })
}

func (d *daemon) await(prefix string, count int) {
	d.t.Helper()
	poll.Until(d.t, fmt.Sprint(count, " of ", prefix), func() bool { return len(d.received(prefix)) >= count })
}

type asked struct {
	Request
	ctx context.Context
}

func (d *daemon) link() (*Link, chan asked) {
	requests := make(chan asked, 8)
	l := Open(d.socket, Handler{
		Asked:   func(ctx context.Context, r Request) { requests <- asked{r, ctx} },
		Settled: func(string) {}, Titled: func(string, string) {},
		Ended: func(thread string, turn []byte) {
			d.mu.Lock()
			defer d.mu.Unlock()
			d.ended = append(d.ended, thread+" "+string(turn))
		},
	})
	d.t.Cleanup(l.Close)
	poll.Until(d.t, "the link", func() bool { return l.Has("a") })
	d.await("thread/unsubscribe", len(d.parents))
	return l, requests
}

func approval(id int) string {
	return fmt.Sprintf(`{"id":%d,"method":"item/commandExecution/requestApproval","params":{"threadId":"a","turnId":"t"}}`, id)
}

// R2071, R2073, R2077, CODEX-1, CODEX-2, CODEX-3
func TestLinkRepliesOnlyWithAnswers(t *testing.T) {
	d := startDaemon(t, map[string]string{"a": ""})
	d.pending = approval(0)
	l, requests := d.link()
	if len(d.received("thread/resume")) > 0 || l.Has("b") {
		t.Fatal("a thread that does not wait was resumed, or an unknown one is known")
	}
	d.send(`{"id":7,"method":"attestation/generate","params":{}}`)
	d.send(`not JSON`)
	d.announce(`"waitingOnApproval"`)
	first := <-requests
	d.send(approval(0)) // a repetition
	d.send(approval(1))
	second := <-requests
	d.send(`{"method":"serverRequest/resolved","params":{"threadId":"a","requestId":1}}`)
	<-second.ctx.Done()
	if second.Answer(second.ctx, true, "") == nil {
		t.Error("a resolved request was answered")
	}
	if err := first.Answer(first.ctx, false, "Use a branch"); err != nil {
		t.Fatal(err)
	}
	d.announce("")
	<-first.ctx.Done()
	d.await("thread/unsubscribe", 2)
	all := d.received("")
	want := []string{"thread/resume a", "turn/steer a", `{"id":0,"result":{"decision":"decline"}}`, "thread/unsubscribe a"}
	if got := all[slices.Index(all, want[0]):]; !slices.Equal(got, want) || len(d.received("{")) != 1 || len(requests) > 0 {
		t.Errorf("the daemon got %q", all)
	}
}

// R2074
func TestInterruptStopsAllDescendants(t *testing.T) {
	d := startDaemon(t, map[string]string{"a": "", "child": "a", "grandchild": "child", "other": "", "others": "other"})
	l, _ := d.link()
	stopped, err := l.Interrupt("a")
	if want := []string{"a", "child", "grandchild"}; err != nil || !slices.Equal(stopped, want) || len(d.received("turn/interrupt")) != len(want) {
		t.Errorf("stopped %q with %q: %v", stopped, d.received("turn/interrupt"), err)
	}
}

// R2897
func TestIdleReportsATurnOnceItsEndIsStored(t *testing.T) {
	d := startDaemon(t, map[string]string{"a": ""})
	d.turns = []object{{"id": "t", "status": "interrupted", "completedAt": nil}, {"id": "t", "status": "completed", "completedAt": 1}}
	d.link()
	d.send(`{"method":"thread/status/changed","params":{"threadId":"a","status":{"type":"idle"}}}`)
	poll.Until(t, "the completed turn", func() bool {
		d.mu.Lock()
		defer d.mu.Unlock()
		return slices.Equal(d.ended, []string{`a {"completedAt":1,"id":"t","status":"completed"}`})
	})
}

func TestLinkEndsWithItsDaemon(t *testing.T) {
	d := startDaemon(t, map[string]string{"a": ""})
	d.pending = approval(0)
	l, requests := d.link()
	d.announce(`"waitingOnApproval"`)
	open := <-requests
	d.mu.Lock()
	_ = d.conn.CloseNow()
	d.mu.Unlock()
	<-open.ctx.Done()
	if _, err := l.Interrupt("a"); err == nil || l.Err() == nil || l.Has("a") {
		t.Error("the link still works")
	}
}
