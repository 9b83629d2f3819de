package aepwsclient

import (
	"bytes"
	"cmp"
	"encoding/json"
	"strconv"

	"github.com/sluice-relay/sluice/codec/aepws"
	"github.com/sluice-relay/sluice/internal/client"
	"github.com/sluice-relay/sluice/internal/client/render"
	"github.com/sluice-relay/sluice/internal/lib/units"
)

// Minimum column widths.
const (
	numberColumns = 8
	timeColumns   = len("2026-01-02T15:04:05.000Z")
	typeColumns   = 20
)

const (
	// maxWord is how much a line shows of one text, in bytes.
	maxWord = 256
	// maxPayload is the largest payload that is summarised; a larger one is shown
	// by its size.
	maxPayload = 64 << 10
)

// Line appends one line for an event to dst, without a newline: number, time,
// type, source, target, context IDs and the first payload members. Times are in
// UTC, whatever o.Location is. The line is safe for a terminal (AEPWSCLIENT-3).
// A narrow terminal gets fewer fields, but always type and payload.
func Line(dst []byte, e *Event, o render.Options) []byte {
	var head []render.Field
	column := func(style render.Style, text string, columns, minWidth int) {
		head = append(head, render.Field{Style: style, Text: client.Shorten(text, maxWord), Columns: columns, MinWidth: minWidth})
	}
	put := func(style render.Style, text string) { column(style, text, 0, render.Wide) }
	x := e.Envelope
	number, at := "", ""
	if e.Delivery.Sequence > 0 {
		number = strconv.FormatInt(e.Delivery.Sequence, 10)
	}
	if !x.CreatedAt.IsZero() {
		at = timeText(x.CreatedAt)
	}
	column(render.Bold, cmp.Or(number, "-"), numberColumns, render.Medium)
	column(render.Dim, cmp.Or(at, "-"), timeColumns, render.Wide)
	column(typeStyle(x), cmp.Or(string(x.Type), "-"), typeColumns, 0)
	column(render.Cyan, string(x.Source), 0, render.Medium)
	if len(x.Target) > 0 {
		put(render.Dim, "->")
		put(render.Cyan, string(x.Target))
	}
	for _, of := range []struct {
		name  string
		value []byte
	}{
		{"topic", x.Topic},
		{"session", x.SessionID},
		{"conversation", x.ConversationID},
		{"task", x.TaskID},
	} {
		if len(of.value) > 0 {
			put(render.Magenta, of.name+"="+string(of.value))
		}
	}
	if e.Delivery.Attempt > 1 {
		put(render.Yellow, "attempt="+strconv.Itoa(e.Delivery.Attempt))
	}
	return render.Fit(dst, o, head, render.Field{Text: client.Shorten(summary(x.Payload), maxWord)})
}

// typeStyle highlights failures.
func typeStyle(x *aepws.Envelope) render.Style {
	for _, end := range []string{".failed", ".rejected", ".timed_out", ".error", ".dead_lettered"} {
		if bytes.HasSuffix(x.Type, []byte(end)) {
			return render.Red
		}
	}
	return render.Green
}

// summary returns the first members of an object payload, or any other value
// whole.
func summary(payload []byte) string {
	if len(payload) > maxPayload {
		return units.Count(int64(len(payload)), "byte") + " of payload"
	}
	d := json.NewDecoder(bytes.NewReader(payload))
	d.UseNumber()
	var v any
	if d.Decode(&v) != nil {
		return ""
	}
	switch v := v.(type) {
	case nil:
		return ""
	case map[string]any:
		return render.Event{Data: v}.Summary()
	}
	return string(payload)
}
