package firehoseclient

import (
	"cmp"
	"strconv"

	"github.com/sluice-relay/sluice/codec/firehose"
	"github.com/sluice-relay/sluice/internal/client"
	"github.com/sluice-relay/sluice/internal/client/render"
	"github.com/sluice-relay/sluice/internal/lib/units"
)

// Minimum column widths, which fit 16 digits and a full timestamp.
const (
	seqColumns  = 16
	timeColumns = len("2024-07-09T10:00:00Z")
	kindColumns = len("identity")
)

// Bounds of what a line shows of a frame.
const (
	maxWord = 256 // bytes of one text
	maxOps  = 4   // operations with their paths
	maxPath = 80  // bytes of a path
)

// Line appends one line for a frame to dst, without a newline: number, time,
// kind, repository and, depending on the kind, revision, operations, block
// size, handle, status, or name and message. f comes from a Scanner and may
// have an unknown type. The time is shown as sent, whatever o.Location is. The
// line is safe for a terminal (FIREHOSECLIENT-3).
func Line(dst []byte, f *firehose.Frame, o render.Options) []byte {
	number := "-"
	if f.Seq > 0 {
		number = strconv.FormatInt(f.Seq, 10)
	}
	kind := f.Kind()
	head := []render.Field{
		{Style: render.Bold, Text: number, Columns: seqColumns, MinWidth: render.Medium},
		{Style: render.Dim, Text: client.Shorten(cmp.Or(string(f.Time), "-"), maxWord), Columns: timeColumns, MinWidth: render.Wide},
		{Style: kindStyle(kind), Text: cmp.Or(firehose.KindName(kind), "-"), Columns: kindColumns},
		{Style: render.Cyan, Text: client.Shorten(string(f.DID), maxWord), MinWidth: render.Medium},
	}
	return render.Fit(dst, o, head, gist(f, o)...)
}

// gist returns the fields that depend on the frame's kind.
func gist(f *firehose.Frame, o render.Options) (fields []render.Field) {
	put := func(style render.Style, text string) {
		fields = append(fields, render.Field{Style: style, Text: client.Shorten(text, maxWord)})
	}
	switch f.Kind() {
	case firehose.KindInfo, firehose.KindError:
		put(render.Plain, string(f.Name))
		put(render.Dim, string(f.Message))
	case firehose.KindUnknown:
		put(render.Plain, string(f.Type))
	case firehose.KindCommit:
		if o.Fits(render.Wide) {
			put(render.Magenta, string(f.Rev))
		}
		put(render.Dim, units.Count(f.OpsCount, "op"))
		putOps(put, f)
		put(render.Dim, units.Count(len(f.Blocks), "byte"))
	case firehose.KindSync:
		put(render.Magenta, string(f.Rev))
		put(render.Dim, units.Count(len(f.Blocks), "byte"))
	case firehose.KindIdentity:
		put(render.Plain, string(f.Handle))
	case firehose.KindAccount:
		if f.Active {
			put(render.Green, "active")
		} else {
			put(render.Red, "inactive")
		}
		put(render.Yellow, string(f.Status))
	}
	return fields
}

// opMarks are shown for the actions.
var opMarks = map[string]string{"create": "+", "update": "~", "delete": "-"}

// putOps shows the first operations. A frame over the operation limit is not
// decoded, to bound memory.
func putOps(put func(render.Style, string), f *firehose.Frame) {
	if f.OpsCount == 0 || f.OpsCount > firehose.MaxOpsCount {
		return
	}
	c, err := f.DecodeCommit()
	if err != nil {
		return // the count is enough; validation is up to the consumer
	}
	for i, op := range c.Ops {
		if i == maxOps {
			put(render.Dim, "and "+strconv.Itoa(len(c.Ops)-i)+" more")
			return
		}
		mark := opMarks[op.Action]
		if mark == "" {
			mark = client.Shorten(op.Action, maxPath) + ":"
		}
		put(render.Plain, mark+client.Shorten(op.Path, maxPath))
	}
}

func kindStyle(kind firehose.Kind) render.Style {
	switch kind {
	case firehose.KindCommit:
		return render.Green
	case firehose.KindSync:
		return render.Yellow
	case firehose.KindIdentity, firehose.KindAccount:
		return render.Cyan
	}
	return render.Alarm
}
