package render

import (
	"strings"

	"github.com/rivo/uniseg"

	"github.com/sluice-relay/sluice/internal/lib/termsafe"
)

// Marks at the start of a line. An event's text follows a mark or a label, so it
// cannot pass for another part of its question.
const (
	commandMark = "| " // a line of the command
	wrappedMark = "+ " // the same line of the command goes on
	diffMark    = ": " // a line of a diff or a preview
	foldedMark  = "~ " // the same line of the diff goes on; a plus would read as an added line
	proseMark   = "> " // a line of a plan, or any other text goes on
)

// labelBytes is how much of each label FitRows keeps before it turns to the prompt.
const labelBytes = 40

// Row is one line of a text of several lines, such as a question.
type Row struct {
	Style Style
	Mark  string // precedes Text
	Text  string // not escaped
	// NeededBytes is how much of Text a reader needs in order to answer.
	NeededBytes int
	// Unbroken keeps the row on one line of any width, so that it can be copied.
	Unbroken bool
}

// Needed returns a row of which a reader needs all.
func Needed(style Style, text string) Row {
	return Row{Style: style, Text: text, NeededBytes: len(text)}
}

// IDRow returns the row with the ID that an answer must quote.
func IDRow(id string) Row {
	r := Needed(Dim, "id="+id)
	r.Unbroken = true
	return r
}

// AppendRows appends rows as lines for a terminal. The first starts with lead, the
// others with as many spaces. Nothing is cut: a row that is too wide goes on in
// the next line, after a mark.
func AppendRows(dst []byte, o Options, lead string, rows []Row) []byte {
	indent := strings.Repeat(" ", Columns(lead))
	for _, r := range rows {
		text, mark := Escape(r.Text), r.Mark
		for more := true; more; lead = indent {
			n := len(text)
			if o.Width > 0 && !r.Unbroken {
				n = lineEnd(text, o.Width-len(indent)-len(mark))
			}
			p := NewPen(dst, 0, o.Color)
			p.Put(Plain, lead+mark)
			p.Put(r.Style, text[:n])
			dst, text = append(p.End(), '\n'), text[n:]
			more = text != ""
			switch r.Mark {
			case commandMark:
				mark = wrappedMark
			case diffMark:
				mark = foldedMark
			default:
				text, mark = strings.TrimPrefix(text, " "), proseMark
			}
		}
	}
	return dst
}

// lineEnd returns how many bytes of an escaped text go into a line: at least one
// character. It breaks before a space, which would be invisible at the line's end.
func lineEnd(text string, columns int) int {
	end := 0
	for left := columns; end < len(text); {
		cluster, _, _, _ := uniseg.FirstGraphemeClusterInString(text[end:min(len(text), end+windowBytes)], -1)
		left -= Columns(cluster)
		if left < 0 && end > 0 {
			if space := strings.LastIndexByte(text[:end+1], ' '); space > end/2 {
				return space
			}
			break
		}
		end += len(cluster)
	}
	return end
}

// FitRows returns rows as escaped lines that take at most maxBytes with their line
// ends, and reports whether it cut any. It keeps first what is needed to answer,
// then the start of each label, then the rest from the top. A line that is cut
// ends in an ellipsis. escape is applied to each text, and may lengthen it.
func FitRows(rows []Row, maxBytes int, escape func(string) string) (lines []string, cut bool) {
	texts := make([]string, len(rows))
	needs := make([]int, len(rows))
	kept := make([]int, len(rows))
	for i, r := range rows {
		texts[i], kept[i] = r.Mark+escape(Escape(r.Text)), -1
		if r.NeededBytes > 0 {
			needs[i] = len(r.Mark + escape(Escape(r.Text[:r.NeededBytes])))
		}
	}
	// grow lets row i have up to size bytes, and reports whether it got them all.
	grow := func(i, size int, orNothing bool) bool {
		size = min(size, len(texts[i]))
		cost := size - kept[i] // a new row also pays for its line end
		if kept[i] < 0 {
			cost += len(ellipsis)
		}
		short := max(cost-maxBytes, 0)
		if size-short > kept[i] && (short == 0 || (!orNothing && size-short > 0)) {
			kept[i], maxBytes = size-short, maxBytes-cost+short
		}
		return short == 0
	}
	for _, extra := range []int{0, labelBytes} {
		for i := len(rows) - 1; i >= 0; i-- { // IDs come last
			if needs[i] > 0 {
				grow(i, needs[i]+extra, true)
			}
		}
	}
	for i := 0; i < len(rows) && grow(i, len(texts[i]), false); i++ {
	}
	for i, text := range texts {
		cut = cut || kept[i] < len(text)
		if kept[i] >= 0 {
			lines = append(lines, termsafe.Truncate(text, kept[i], ellipsis))
		}
	}
	return lines, cut
}
