package client

import (
	"bytes"
	"cmp"
	"container/list"
	"strings"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/sluice-relay/sluice/codec/digest"
)

const (
	maxReplies    = 10_000
	maxReplyBytes = 16 << 20 // of one text; further pieces count as missing
	maxTotalBytes = 64 << 20 // of all texts and names
)

// Reply is a message as far as a reader has it.
type Reply struct {
	ID, Session, Run string
	Text             string // so far
	Added            string // what the last item has appended to Text
	Done             bool   // the whole text has come
	Aborted          bool   // its writer has stopped early
	Gap              bool   // something may be missing after Text
}

// Replies turns the items of [Client.Follow] into texts, which only grow at their end.
// After a missing piece, a text stands still until the whole text comes. It remembers
// the 10,000 most recent replies, up to 64 MiB.
//
// The zero value is ready for use, by one goroutine at a time.
type Replies struct {
	byKey map[replyKey]*list.Element
	order list.List // of *reading, the most recent last
	bytes int
}

type replyKey struct{ fleet, session, id string }

// reading is the state of one reply.
type reading struct {
	replyKey
	run                string
	text               strings.Builder
	next               int64    // the index of the piece that continues text
	half               []uint16 // the high surrogate that has ended the last piece, or nil
	done, aborted, gap bool
}

// Add takes any item, and returns the replies that it has changed. A gap changes all
// open ones, and an event at most one.
func (r *Replies) Add(item Item) []Reply {
	e := item.Event
	if e == nil {
		return r.markGap()
	}
	if e.Type != typeReplied && (e.Type != typeDelta || e.Subject == "") {
		return nil
	}
	m := r.find(replyKey{item.Fleet, e.Session, cmp.Or(e.Subject, e.ID)}, e.Run)
	if m.done {
		return nil
	}
	length, hadGap := m.text.Len(), m.gap
	if e.Type == typeDelta {
		m.addPiece(parseObject(e.Data))
	} else {
		m.addWhole(parseObject(e.Data))
	}
	reply := m.reply(length)
	if m.done {
		m.text.Reset() // the rest stays, to drop repeats
	}
	r.bytes += m.text.Len() - length
	r.trim()
	if reply.Added == "" && !m.done && m.gap == hadGap {
		return nil
	}
	return []Reply{reply}
}

func (r *Replies) markGap() (changed []Reply) {
	for e := r.order.Front(); e != nil; e = e.Next() {
		if m := e.Value.(*reading); !m.done && !m.gap {
			m.gap = true
			changed = append(changed, m.reply(m.text.Len()))
		}
	}
	return changed
}

func (r *Replies) find(key replyKey, run string) *reading {
	if e := r.byKey[key]; e != nil {
		r.order.MoveToBack(e)
		return e.Value.(*reading)
	}
	if r.byKey == nil {
		r.byKey = map[replyKey]*list.Element{}
	}
	m := &reading{replyKey: key, run: run}
	r.byKey[key] = r.order.PushBack(m)
	r.bytes += m.size()
	return m
}

func (r *Replies) trim() {
	for r.order.Len() > maxReplies || r.bytes > maxTotalBytes {
		m := r.order.Remove(r.order.Front()).(*reading)
		delete(r.byKey, m.replyKey)
		r.bytes -= m.size()
	}
}

func (m *reading) size() int { return len(m.session) + len(m.id) + len(m.run) + m.text.Len() }

// reply returns the state, in which the text after the first known bytes is new.
func (m *reading) reply(known int) Reply {
	text := m.text.String()
	return Reply{ID: m.id, Session: m.session, Run: m.run, Text: text, Added: text[known:], Done: m.done, Aborted: m.aborted, Gap: m.gap}
}

func (m *reading) addPiece(data value) {
	index, text := data.get("index"), data.get("text")
	if index != nil && integerOf(index) < m.next {
		return
	}
	isNext := index != nil && integerOf(index) == m.next
	m.gap = !isNext || !text.isString() || m.text.Len() >= maxReplyBytes
	if !m.gap {
		m.appendText(text)
		m.next++
	}
}

// appendText appends a JSON string. A publisher that counts in UTF-16 may cut an emoji in two, so
// a first half waits for the next piece.
func (m *reading) appendText(text value) {
	if m.half == nil && !bytes.Contains(text, []byte(`\u`)) {
		m.text.Write(text.unquote())
		return
	}
	units := append(m.half, digest.CodeUnits(text)...)
	m.half = nil
	if last := len(units) - 1; last >= 0 && units[last]&0xfc00 == 0xd800 {
		m.half = []uint16{units[last]}
		units = units[:last]
	}
	m.text.WriteString(string(utf16.Decode(units)))
}

func (m *reading) addWhole(data value) {
	rest, continues := strings.CutPrefix(data.text("text"), m.text.String())
	if continues {
		m.text.WriteString(rest)
	}
	isWhole := continues && data.get("text").isString() && string(data.get("incomplete")) != "true"
	hasAllPieces := m.next > 0 && m.next == integerOf(data.get("pieces"))
	if m.half != nil && !isWhole && hasAllPieces && (!continues || rest == "") {
		m.text.WriteRune(utf8.RuneError)
	}
	m.gap = !isWhole && !hasAllPieces
	m.done = true
	m.aborted = string(data.get("aborted")) == "true"
}
