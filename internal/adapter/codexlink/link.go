package codexlink

import (
	"context"
	"encoding/json"
	"errors"
	"path/filepath"
	"slices"
	"sync"
)

// Threads and requests beyond these limits are left to the hooks and the window.
const (
	maxThreads  = 4096
	maxRequests = 256
)

// SocketPath returns where the daemon of a CODEX_HOME listens.
func SocketPath(home string) string {
	return filepath.Join(home, "app-server-control", "app-server-control.sock")
}

// Handler receives what a daemon reports. Its functions are all required, and must
// not wait for a method of the Link.
type Handler struct {
	// Asked gets each request of a thread that waits for an approval. It runs in a
	// goroutine of its own, and ctx ends when the request is no longer open.
	Asked func(ctx context.Context, r Request)
	// Settled reports that a thread waits for no approval.
	Settled func(thread string)
	Titled  func(thread, title string)
	// Ended gets the daemon's description of a thread's latest turn, once the thread
	// has stopped working. It may get the same turn again.
	Ended func(thread string, turn []byte)
}

// Link is a connection to a daemon. It does not reconnect.
type Link struct {
	// immutable after construction
	handler Handler
	ctx     context.Context // ends with the connection
	end     context.CancelCauseFunc
	wake    chan struct{} // for tend
	running sync.WaitGroup

	mu sync.Mutex
	// guarded by mu
	rpc      *rpc // nil until the daemon has listed its threads
	threads  map[string]*thread
	requests map[string]openRequest // by encoded ID
}

// thread is a thread that the daemon has loaded.
type thread struct {
	status  status
	changed bool // since tend last looked
}

type status struct {
	Type        string
	ActiveFlags []string
}

func (s status) waits() bool { return slices.Contains(s.ActiveFlags, "waitingOnApproval") }

// Open connects to the daemon at a socket, in the background.
func Open(socket string, h Handler) *Link {
	l := &Link{handler: h, wake: make(chan struct{}, 1), threads: map[string]*thread{}, requests: map[string]openRequest{}}
	l.ctx, l.end = context.WithCancelCause(context.Background())
	l.running.Go(func() { l.end(l.run(socket)) })
	return l
}

// Close disconnects, and waits for the handler's functions. Dialogs stay open.
func (l *Link) Close() {
	l.end(errors.New("the link is closed"))
	l.running.Wait()
}

// Err returns why the connection has failed or ended, or nil.
func (l *Link) Err() error { return context.Cause(l.ctx) }

// Has reports whether the link is connected and the daemon has loaded a thread.
func (l *Link) Has(id string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.rpc != nil && l.ctx.Err() == nil && l.threads[id] != nil
}

func (l *Link) run(socket string) error {
	r, err := dial(l.ctx, socket)
	if err != nil {
		return err
	}
	defer func() { _ = r.conn.CloseNow() }()
	l.running.Go(func() { l.end(r.read(l.ctx, func(m message) { l.receive(r, m) })) })
	if err := l.greet(r); err != nil {
		return err
	}
	for {
		select {
		case <-l.wake:
			if err := l.tend(r); err != nil {
				return err
			}
		case <-l.ctx.Done():
			return nil
		}
	}
}

// greet introduces the client, and learns the state of the loaded threads.
func (l *Link) greet(r *rpc) error {
	hello := object{
		"clientInfo":   object{"name": "sluice", "version": "1"},
		"capabilities": object{"experimentalApi": true}, // or requests hide what they grant (CODEX-4)
	}
	if err := r.call(l.ctx, "initialize", hello, nil); err != nil {
		return err
	}
	if err := r.send(l.ctx, object{"method": "initialized"}); err != nil {
		return err
	}
	var loaded struct{ Data []string }
	if err := r.call(l.ctx, "thread/loaded/list", object{}, &loaded); err != nil {
		return err
	}
	for _, id := range loaded.Data[:min(len(loaded.Data), maxThreads)] {
		t, err := l.describe(r, id)
		if err != nil { // it has just been unloaded, or is not stored yet
			continue
		}
		l.setStatus(id, t.Status, false)
		if t.Name != "" {
			l.handler.Titled(id, t.Name)
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.rpc = r
	return nil
}

type description struct {
	Name           string
	ParentThreadID string
	Status         status
}

func (l *Link) describe(r *rpc, id string) (description, error) {
	var result struct{ Thread description }
	err := r.call(l.ctx, "thread/read", object{"threadId": id}, &result)
	return result.Thread, err
}

// receive handles a request or a notification, and ignores those that it does not know.
func (l *Link) receive(r *rpc, m message) {
	var p struct {
		ThreadID   string
		ThreadName string
		RequestID  json.RawMessage
		Status     json.RawMessage
	}
	if json.Unmarshal(m.Params, &p) != nil || p.ThreadID == "" {
		return
	}
	switch {
	case m.ID != nil:
		l.addRequest(Request{Method: m.Method, Thread: p.ThreadID, Params: m.Params, link: l, rpc: r, id: m.ID})
	case m.Method == "serverRequest/resolved":
		l.resolve(string(p.RequestID))
	case m.Method == "thread/name/updated":
		l.handler.Titled(p.ThreadID, p.ThreadName)
	case m.Method == "thread/closed":
		l.setStatus(p.ThreadID, status{Type: "notLoaded"}, true)
	case m.Method == "thread/status/changed":
		var s status
		if json.Unmarshal(p.Status, &s) == nil {
			l.setStatus(p.ThreadID, s, true)
		}
	}
}

// setStatus records a thread's status. One that was read does not replace one that
// was announced, which may be newer.
func (l *Link) setStatus(id string, s status, announced bool) {
	l.mu.Lock()
	known := l.threads[id] != nil
	if (known && !announced) || (!known && len(l.threads) >= maxThreads) {
		l.mu.Unlock()
		return
	}
	l.threads[id] = &thread{status: s, changed: true}
	if s.Type == "notLoaded" {
		delete(l.threads, id)
	}
	if !s.waits() {
		l.forgetRequestsLocked(id)
	}
	l.mu.Unlock()

	if !s.waits() {
		l.handler.Settled(id)
	}
	select {
	case l.wake <- struct{}{}:
	default:
	}
}

// tend subscribes to the threads that have begun to wait, which makes the daemon
// send their requests, and unsubscribes from the others. The daemon subscribes every
// client to a subagent's thread without being asked.
func (l *Link) tend(r *rpc) error {
	for id, s := range l.takeChanges() {
		if s.waits() {
			// After a failure no request arrives, and the caller falls back to hooks.
			_ = r.call(l.ctx, "thread/resume", object{"threadId": id, "excludeTurns": true}, nil)
			continue
		}
		// Only disconnecting ends a subscription otherwise (CODEX-2).
		if err := r.call(l.ctx, "thread/unsubscribe", object{"threadId": id}, nil); err != nil {
			return err
		}
		l.reportOutcome(r, id, s)
	}
	return nil
}

// reportOutcome passes on how a thread's latest turn has ended, and the thread's
// title, which the daemon does not announce when a thread is resumed.
func (l *Link) reportOutcome(r *rpc, id string, s status) {
	if s.Type != "idle" && s.Type != "systemError" {
		return
	}
	l.running.Go(func() { l.reportEnd(r, id) }) // its wait must not delay other threads' requests
	if t, err := l.describe(r, id); err == nil && t.Name != "" {
		l.handler.Titled(id, t.Name)
	}
}

func (l *Link) takeChanges() map[string]status {
	l.mu.Lock()
	defer l.mu.Unlock()
	changes := map[string]status{}
	for id, t := range l.threads {
		if t.changed {
			changes[id] = t.status
			t.changed = false
		}
	}
	return changes
}
