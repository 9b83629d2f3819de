package hooks

import (
	"cmp"
	"slices"
	"strings"

	"github.com/sluice-relay/sluice/codec/aep"
)

const (
	// A message beyond these limits is published without its further pieces.
	maxMessageBytes = 256 << 10
	maxPieces       = 4096
	// maxMessageIDs bounds the messages whose late or repeated pieces are recognized.
	maxMessageIDs = 16
	// endingBytes is how much of a message's end is kept to recognize it.
	endingBytes = 256
)

// words is what a session remembers of the main agent's messages.
type words struct {
	pending *message
	done    []string // the IDs of the latest messages that take no more pieces
	last    string   // the ending of the open run's latest message
	early   string   // the ending of a message that Stop brought before its pieces
}

// message is one whose pieces are arriving. Each is a process of its own, which
// Claude Code does not wait for, so they can overtake each other.
type message struct {
	id     string
	pieces map[uint64]string // by index
	bytes  int
	count  int    // of all its pieces, or 0 before the last has arrived
	before string // the tool.requested that has overtaken it, if any
	said   bool   // Stop has brought its whole text
}

// text returns the pieces up to the first missing one. What follows a gap could be
// the rest of a secret that no rule would find.
func (m *message) text() (text string, whole bool) {
	var b strings.Builder
	for i := uint64(0); ; i++ {
		piece, arrived := m.pieces[i]
		if !arrived {
			return b.String(), m.count > 0 && i >= uint64(m.count)
		}
		b.WriteString(piece)
	}
}

var messageDisplayEvent = vendorEvent([]string{"message_id", "index", "final"}, "delta")

// messageDisplayed joins a message's pieces, so that redaction sees all of it
// (HOOK-10). A hook that the user has added also publishes each piece.
func messageDisplayed(c *call) {
	if !c.origin.Words {
		messageDisplayEvent(c)
	}
	w := &c.session.words
	id := c.name("message_id")
	index := member[uint64](c.payload, "index")
	if !c.hasWords() || index >= maxPieces || slices.Contains(w.done, id) {
		return
	}
	if w.pending == nil || w.pending.id != id {
		c.cutMessage()
		w.pending = &message{id: id, pieces: map[uint64]string{}}
	}
	m, delta := w.pending, c.text("delta")
	if _, repeated := m.pieces[index]; repeated || m.bytes+len(delta) > maxMessageBytes {
		return
	}
	m.pieces[index] = delta
	m.bytes += len(delta)
	m.before = cmp.Or(m.before, c.session.unsettledCall())
	if member[bool](c.payload, "final") {
		m.count = int(index) + 1
	}
	if m.count == 0 {
		return
	}
	text, whole := m.text()
	if !whole {
		return
	}
	saidEarly := w.early != "" && ending(text) == w.early
	w.early = ""
	w.closeMessage()
	if !saidEarly && !m.said {
		c.say(text, object{"before": m.before})
	}
}

// hasWords reports whether the messages of the hook's agent are published.
func (c *call) hasWords() bool {
	return c.mapper.options.Words && c.mapper.tool.transcript != nil && c.subagent() == "" && c.session.isOpen()
}

// unsettledCall returns the tool.requested of the main agent's first call that has
// neither ended nor had an answer. The model starts no response before all calls
// have ended, so a message that arrives now is part of the response with that call.
func (s *session) unsettledCall() string {
	for _, open := range s.calls {
		if open.subagent == "" && open.run == s.Run.ID && open.question == nil {
			return open.event
		}
	}
	return ""
}

func (w *words) closeMessage() {
	w.done = appendBounded(w.done, w.pending.id, maxMessageIDs)
	w.pending = nil
}

// cutMessage publishes what has arrived of a message that will not be completed.
func (c *call) cutMessage() {
	m := c.session.words.pending
	if m == nil {
		return
	}
	c.session.words.closeMessage()
	if text, _ := m.text(); !m.said {
		c.say(text, object{"before": m.before, "incomplete": true})
	}
}

// sayLast publishes a turn's last message before the run's end, unless that is done.
// Claude Code's Stop usually overtakes the message's last piece.
func (c *call) sayLast(text string) {
	w := &c.session.words
	if !c.hasWords() || c.session.Run.ID == "" || ending(text) == "" || ending(text) == w.last {
		return
	}
	if m := w.pending; m != nil {
		start, _ := m.text()
		m.said = strings.HasPrefix(strings.TrimSpace(text), strings.TrimSpace(start))
	}
	if w.pending == nil {
		w.early = ending(text)
	}
	c.cutMessage()
	c.say(text, object{})
}

// say publishes a message, with further members of its data.
func (c *call) say(text string, data object) {
	text = strings.TrimRight(text, " \t\r\n")
	if text == "" {
		return
	}
	data["text"] = text
	d := c.emit(aep.TypeReplied, "", data)
	d.Run = cmp.Or(c.session.Run.ID, c.session.lastRun)
	d.Metadata, d.Redacted = []string{"before", "incomplete"}, []string{"text"}
	c.session.words.last = ending(text)
}

func ending(text string) string {
	text = strings.TrimSpace(text)
	return strings.Clone(text[max(0, len(text)-endingBytes):])
}
