package timeline

import (
	"strings"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/client/render"
)

const (
	// typePiece is the type of a piece of a streamed reply.
	typePiece = "x.sluice.message.delta"
	// gapMark stands for missing pieces.
	gapMark = " […] "
)

// message is what an item keeps of a piece or of a whole reply.
type message struct {
	text    string
	index   int64 // of a piece; -1 if not reported
	aborted bool
}

func messageOf(e render.Event) *message {
	if e.Type != typePiece && e.Type != aep.TypeReplied && e.Type != "message.agent.replied" {
		return nil
	}
	m := &message{text: keep(e.Data.Text("text")), index: -1}
	m.aborted, _ = e.Data["aborted"].(bool)
	if index, ok := e.Data.Integer("index"); ok {
		m.index = index
	}
	return m
}

// draft is a reply whose whole text has not come yet.
type draft struct {
	node *Node
	text strings.Builder // grows until it is longer than a node shows
	next int64           // the index of the piece that is due
}

// draftKey is what the events of one reply have in common.
type draftKey struct {
	source, run, subject string
	epoch                int64
}

// reply adds a piece or a whole text. All events of a reply share one node (R3423).
func (w *treeBuilder) reply(i *item) {
	key := draftKey{i.source, i.run, i.subject, i.epoch}
	d := w.drafts[key]
	switch {
	case i.typ == typePiece:
		if d == nil {
			d = &draft{node: w.add(w.parent(i), KindReply, i)}
			w.drafts[key] = d
		}
		d.add(i.message)
	case d == nil:
		w.event(w.parent(i), i)
	default:
		delete(w.drafts, key)
		status := StatusFinished
		if i.message.aborted {
			status = StatusCancelled
		}
		w.end(d.node, i, status)
		d.node.Outcome = ""
		if i.message.text != "" {
			d.node.Detail = i.message.text
		}
	}
}

func (d *draft) add(piece *message) {
	d.node.Pieces++
	index := piece.index
	if index < 0 {
		index = d.next
	}
	if index < d.next || d.text.Len() > maxWordBytes {
		return
	}
	if index > d.next {
		d.text.WriteString(gapMark)
	}
	d.text.WriteString(piece.text)
	d.next = index + 1
	d.node.Detail = keep(d.text.String())
}
