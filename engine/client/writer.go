package client

import (
	"cmp"
	"context"
	"iter"
	"maps"
	"slices"
	"strings"
	"time"
	"unicode/utf8"
)

const (
	typeDelta   = "x.sluice.message.delta"
	typeReplied = "x.sluice.message.replied"

	defaultJoin   = 100 * time.Millisecond
	maxPieceBytes = 32 << 10
	maxWholeBytes = 256 << 10 // R2846
	maxWriters    = 32        // open ones in a session
)

var (
	errReplyEnded   = usage("the reply has ended")
	errReplyAborted = failure(KindCancelled, "", "the reply was aborted")
)

// ReplyOptions configures [Session.Reply].
type ReplyOptions struct {
	// ID is the subject of the reply's events. Empty generates one.
	ID string
	// Join is how long text waits for more, after the first piece. Zero is 100 ms, and
	// a negative value sends each write at once.
	Join time.Duration
	// Attributes go on all of the reply's events, such as "run", "step" or "capture".
	Attributes Attributes
}

// ReplyWriter publishes a text in pieces as it is written, and then whole. [Replies]
// reads it. No other event of the session passes text that was written before it.
type ReplyWriter struct {
	// Immutable after construction.
	session    *Session
	id, run    string
	join       time.Duration
	attributes Attributes

	// Guarded by Client.mu.
	partial string      // the start of a character that the next write completes
	waiting []byte      // text that is in no piece yet
	timer   *time.Timer // sends it; nil if there is none
	whole   []byte      // the text, up to one byte more than maxWholeBytes
	pieces  int
	ended   error // why it takes no more text
}

// Reply begins a message. End or abort it when its text is written. The end of its run
// or session aborts it, and so do [Session.Release] and [Client.Close].
func (s *Session) Reply(o ReplyOptions) (*ReplyWriter, error) {
	c := s.client
	w := &ReplyWriter{session: s, id: cmp.Or(o.ID, c.newID()), run: o.Attributes.run(), join: cmp.Or(o.Join, defaultJoin)}
	for _, name := range []string{"subject", "severity"} {
		if _, named := o.Attributes[name]; named {
			return nil, usage("a reply sets its %s itself", name)
		}
	}
	w.attributes = Attributes{"subject": w.id}
	maps.Copy(w.attributes, o.Attributes)
	envelope, err := s.draft(w.id, typeReplied, nil, w.attributes)
	if err != nil {
		return nil, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	others := c.writers[s.name]
	switch {
	case len(envelope) > maxPieceBytes:
		return nil, usage("the reply's ID and attributes leave no room for its text")
	case c.life.Err() != nil:
		return nil, errClosed
	case s.released:
		return nil, s.releasedError()
	case len(others) == maxWriters, others == nil && len(c.writers) == maxSessions:
		return nil, usage("too many replies are open: the limit is %d in each of %d sessions", maxWriters, maxSessions)
	case slices.ContainsFunc(others, func(other *ReplyWriter) bool { return other.id == w.id }):
		return nil, usage("the reply %.100q is open already", w.id)
	}
	c.writers[s.name] = append(others, w)
	return w, nil
}

// ID returns the subject of the reply's events.
func (w *ReplyWriter) ID() string { return w.id }

// Write appends text, which may end within a character. It waits for room like
// [Session.Emit], and has taken nothing if it fails. After an abort it fails with
// [KindCancelled].
func (w *ReplyWriter) Write(ctx context.Context, text string) error {
	return w.write(ctx, text, !w.session.client.options.FailWhenFull)
}

func (w *ReplyWriter) write(ctx context.Context, text string, mayWait bool) error {
	c := w.session.client
	c.mu.Lock()
	defer c.mu.Unlock()
	if w.ended != nil || text == "" {
		return w.ended
	}
	err := c.roomLocked(ctx, min(len(w.waiting)+len(text), maxEventBytes, c.options.MaxPending), mayWait)
	if err := cmp.Or(w.ended, err); err != nil { // it may have ended meanwhile
		return err
	}
	w.session.noteLocked(typeDelta)
	text, w.partial = cutPartialRune(w.partial + text)
	w.appendLocked(text)
	return nil
}

// End publishes the whole text. It does nothing after End or an abort.
func (w *ReplyWriter) End(ctx context.Context) error {
	return w.finish(ctx, false, !w.session.client.options.FailWhenFull)
}

// Abort is like End, but marks the text as aborted. It can be deferred.
func (w *ReplyWriter) Abort(ctx context.Context) error {
	return w.finish(ctx, true, !w.session.client.options.FailWhenFull)
}

// Pipe writes all pieces and ends the reply. If the source or a write fails, or ctx has
// ended, it aborts the reply and returns that error. It waits for room even with
// [Options.FailWhenFull].
func (w *ReplyWriter) Pipe(ctx context.Context, pieces iter.Seq2[string, error]) error {
	defer func() { _ = w.Abort(ctx) }() // the first error counts
	for text, err := range pieces {
		if err != nil {
			return err
		}
		if ctx.Err() != nil {
			break
		}
		if err := w.write(ctx, text, true); err != nil {
			return err
		}
	}
	if ctx.Err() != nil {
		return cancelled(ctx)
	}
	return w.finish(ctx, false, true)
}

func (w *ReplyWriter) appendLocked(text string) {
	if text == "" {
		return
	}
	c, name := w.session.client, w.session.name
	text = strings.ToValidUTF8(text, "\uFFFD")
	w.whole = append(w.whole, text[:min(len(text), maxWholeBytes+1-len(w.whole))]...)
	if len(w.waiting) == 0 {
		c.joining[name] = append(c.joining[name], w)
	}
	w.waiting = append(w.waiting, text...)
	switch {
	case w.pieces == 0, w.join < 0, len(w.waiting) >= maxPieceBytes:
		c.sendTextLocked(name)
	case w.timer == nil:
		w.timer = time.AfterFunc(w.join, func() {
			c.mu.Lock()
			defer c.mu.Unlock()
			c.sendTextLocked(name)
		})
	}
}

// sendTextLocked queues a session's waiting text, the oldest first (LINK-6).
func (c *Client) sendTextLocked(name string) {
	writers := c.joining[name]
	delete(c.joining, name) // first, because queueing a piece comes back here
	for _, w := range writers {
		w.sendPiecesLocked()
	}
}

func (w *ReplyWriter) sendPiecesLocked() {
	if w.timer != nil {
		w.timer.Stop()
		w.timer = nil
	}
	attributes := maps.Clone(w.attributes).with("severity", "debug")
	for rest := w.waiting; len(rest) > 0; w.pieces++ {
		text := prefix(rest, maxPieceBytes)
		rest = rest[len(text):]
		w.session.recordLocked(typeDelta, object{"text": text, "chars": utf8.RuneCountInString(text), "index": w.pieces}, attributes)
	}
	w.waiting = nil
}

func (w *ReplyWriter) finish(ctx context.Context, aborted, mayWait bool) error {
	c := w.session.client
	c.mu.Lock()
	defer c.mu.Unlock()
	if w.ended != nil {
		return nil
	}
	// A text only moves into the queue, so a full one need not delay its end. But
	// nothing else would bound the replies without any.
	if w.pieces == 0 {
		if err := c.roomLocked(ctx, 0, mayWait); err != nil {
			w.closeLocked(errReplyAborted)
			return err
		}
	}
	if w.ended == nil {
		w.finishLocked(aborted)
	}
	return c.final
}

// finishLocked queues the rest of the pieces and the whole text (R3403).
func (w *ReplyWriter) finishLocked(aborted bool) {
	s := w.session
	w.appendLocked(w.partial)
	s.client.sendTextLocked(s.name)
	text := prefix(w.whole, maxWholeBytes)
	for len(encode(text)) > maxCopyBytes { // an escape takes up to six bytes
		text = prefix(w.whole, len(text)*3/4)
	}
	data := object{"text": text, "pieces": w.pieces}
	if len(text) < len(w.whole) {
		data["incomplete"] = true
	}
	why := errReplyEnded
	if aborted {
		data["aborted"] = true
		why = errReplyAborted
	}
	w.closeLocked(why)
	s.recordLocked(typeReplied, data, w.attributes)
}

func (w *ReplyWriter) closeLocked(why error) {
	c, name := w.session.client, w.session.name
	w.ended = why
	w.whole = nil
	c.writers[name] = slices.DeleteFunc(c.writers[name], func(other *ReplyWriter) bool { return other == w })
	if len(c.writers[name]) == 0 {
		delete(c.writers, name)
	}
}

// abortLocked aborts those of a session's open replies that match.
func (c *Client) abortLocked(name string, matches func(*ReplyWriter) bool) {
	for _, w := range slices.Clone(c.writers[name]) {
		if matches(w) {
			w.finishLocked(true)
		}
	}
}

// prefix returns the whole characters among the first bytes of a text.
func prefix(text []byte, limit int) string {
	complete, _ := cutPartialRune(string(text[:min(len(text), limit)]))
	return complete
}

// cutPartialRune splits off a last character that lacks some of its bytes.
func cutPartialRune(text string) (complete, partial string) {
	for i := max(len(text)-utf8.UTFMax+1, 0); i < len(text); i++ {
		if !utf8.FullRuneInString(text[i:]) {
			return text[:i], text[i:]
		}
	}
	return text, ""
}
