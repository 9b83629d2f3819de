package codexlink

import (
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"time"
)

// turn is a thread's latest turn, or zero if it has had none.
type turn struct {
	ID, Status string
	// CompletedAt is 0 until the turn's end is stored. Until then, the turn of a thread
	// that does not work has the status "interrupted", however it has ended.
	CompletedAt int64

	text []byte // the daemon's description
}

func (l *Link) lastTurn(r *rpc, thread string) (last turn, err error) {
	var page struct{ Data []json.RawMessage }
	err = r.call(l.ctx, "thread/turns/list", object{"threadId": thread, "limit": 1, "itemsView": "notLoaded"}, &page)
	if err != nil || len(page.Data) == 0 {
		return last, err
	}
	last.text = page.Data[0]
	return last, json.Unmarshal(last.text, &last)
}

// awaitTurn returns the latest turn once it is ready. The daemon announces a status
// before it has stored the turn that goes with it.
func (l *Link) awaitTurn(r *rpc, thread string, ready func(turn) bool) (turn, error) {
	for pause := 10 * time.Millisecond; pause < 3*time.Second; pause *= 2 {
		last, err := l.lastTurn(r, thread)
		if err != nil || ready(last) {
			return last, err
		}
		select {
		case <-time.After(pause):
		case <-l.ctx.Done():
		}
	}
	return turn{}, errors.New("the thread's latest turn does not fit its status")
}

// reportEnd passes on the latest turn of a thread that has stopped working.
func (l *Link) reportEnd(r *rpc, thread string) {
	last, err := l.awaitTurn(r, thread, func(t turn) bool { return t.CompletedAt != 0 || t.ID == "" || l.isActive(thread) })
	if err == nil && last.CompletedAt != 0 {
		l.handler.Ended(thread, last.text)
	}
}

func (l *Link) isActive(thread string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	t := l.threads[thread]
	return t != nil && t.status.Type == "active"
}

// Interrupt ends the turn of a thread, and those of its subagents, which the daemon
// would let go on. It returns the threads that no longer work. A command that is
// already running goes on.
func (l *Link) Interrupt(root string) (stopped []string, err error) {
	l.mu.Lock()
	r := l.rpc
	l.mu.Unlock()
	if r == nil {
		return nil, errors.New("not connected to Codex's daemon")
	}
	parents := map[string]string{}
	// A thread is stopped before its subagents are listed, so it starts no more.
	for queue := []string{root}; len(queue) > 0; queue = queue[1:] {
		id := queue[0]
		if failure := l.interruptTurn(r, id); failure != nil {
			err = errors.Join(err, failure)
		} else {
			stopped = append(stopped, id)
		}
		l.findParents(r, parents)
		for child, parent := range parents {
			if parent == id && child != root {
				queue = append(queue, child)
			}
		}
	}
	return stopped, err
}

func (l *Link) interruptTurn(r *rpc, thread string) error {
	last, err := l.awaitTurn(r, thread, func(t turn) bool { return t.Status == "inProgress" || !l.isActive(thread) })
	if err != nil || last.Status != "inProgress" {
		return err
	}
	err = r.call(l.ctx, "turn/interrupt", object{"threadId": thread, "turnId": last.ID}, nil)
	if err == nil {
		return nil
	}
	if now, readErr := l.lastTurn(r, thread); readErr == nil && now.Status != "inProgress" {
		return nil // it has just ended by itself
	}
	return err
}

// findParents adds the loaded threads that parents lacks.
func (l *Link) findParents(r *rpc, parents map[string]string) {
	l.mu.Lock()
	loaded := slices.Collect(maps.Keys(l.threads))
	l.mu.Unlock()
	for _, id := range loaded {
		if _, known := parents[id]; known {
			continue
		}
		if t, err := l.describe(r, id); err == nil {
			parents[id] = t.ParentThreadID
		}
	}
}
