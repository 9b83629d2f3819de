package timeline

import (
	"strings"

	"github.com/sluice-relay/sluice/internal/client/render"
)

// minGistColumns is the least that is shown of a text that has to be cut.
const minGistColumns = 24

// flow writes one line of a timeline. What does not fit the terminal continues
// on an indented line.
type flow struct {
	pen    *render.Pen
	o      render.Options
	indent int
	cut    bool // the current line ends in an ellipsis
}

// word writes a text that should stay whole.
func (f *flow) word(style render.Style, text string) {
	f.put(style, text, render.Columns(text))
}

// gist writes a text that may be cut, after a mark.
func (f *flow) gist(mark, text string) {
	if text != "" {
		f.put(render.Plain, mark+text, min(render.Columns(mark+text), minGistColumns))
	}
}

// hasRoom reports whether a text fits whole on a line of its own.
func (f *flow) hasRoom(text string) bool {
	return f.o.Width == 0 || f.indent+1+render.Columns(text) <= f.o.Width
}

// put writes text, on a new line unless this one has the columns it needs.
func (f *flow) put(style render.Style, text string, need int) {
	if text == "" {
		return
	}
	if used := f.pen.Columns(); f.o.Width > 0 && used > 0 && (f.cut || used+1+need > f.o.Width) {
		f.pen = render.NewPen(append(f.pen.End(), '\n'), f.o.Width, f.o.Color)
		f.pen.Pad(min(f.indent, f.o.Width-need-1))
	}
	f.cut = f.pen.Columns()+1+render.Columns(text) > f.o.Width
	f.pen.Word(style, text)
}

// sentence writes a text that may wrap at any space.
func (f *flow) sentence(style render.Style, text string) {
	for word := range strings.SplitSeq(text, " ") {
		f.word(style, word)
	}
}
