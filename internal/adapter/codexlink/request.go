package codexlink

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
)

// Request is a question that the daemon has put to its clients.
type Request struct {
	Method string
	Thread string
	Params json.RawMessage // shared, immutable

	link *Link
	rpc  *rpc
	id   json.RawMessage
}

// openRequest stays in a Link until its thread stops waiting, because each
// subscription repeats the requests that were open.
type openRequest struct {
	thread  string
	resolve context.CancelFunc
}

// Answer accepts or declines a request for an approval. The daemon drops the answer
// without a word if another came first. A denial has no text, so a note goes before
// it, as a message within the turn. The answer is sent even if the note fails.
func (r Request) Answer(ctx context.Context, accept bool, note string) error {
	if ctx.Err() != nil {
		return errors.New("the request was answered in the window first")
	}
	var noteErr error
	if note != "" {
		var p struct{ TurnID string }
		_ = json.Unmarshal(r.Params, &p) // without the ID, the daemon refuses the note
		input := []object{{"type": "text", "text": note}}
		noteErr = r.rpc.call(r.link.ctx, "turn/steer", object{"threadId": r.Thread, "expectedTurnId": p.TurnID, "input": input}, nil)
	}
	decision := "decline"
	if accept {
		decision = "accept"
	}
	return errors.Join(noteErr, r.rpc.send(r.link.ctx, object{"id": r.id, "result": object{"decision": decision}}))
}

// addRequest ignores a request that overtakes its thread's status, since the
// subscription that follows repeats it.
func (l *Link) addRequest(r Request) {
	l.mu.Lock()
	defer l.mu.Unlock()
	_, repeated := l.requests[string(r.id)]
	t := l.threads[r.Thread]
	if repeated || t == nil || !t.status.waits() || len(l.requests) >= maxRequests {
		return
	}
	ctx, cancel := context.WithCancel(l.ctx)
	l.requests[string(r.id)] = openRequest{r.Thread, cancel}
	l.running.Go(func() { l.handler.Asked(ctx, r) })
}

func (l *Link) resolve(id string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if open, ok := l.requests[id]; ok {
		open.resolve()
	}
}

func (l *Link) forgetRequestsLocked(thread string) {
	maps.DeleteFunc(l.requests, func(_ string, open openRequest) bool {
		if open.thread == thread {
			open.resolve()
		}
		return open.thread == thread
	})
}
