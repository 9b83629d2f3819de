package render

import (
	"unicode/utf8"

	"github.com/rivo/uniseg"

	"github.com/sluice-relay/sluice/internal/lib/termsafe"
)

// Style is an SGR parameter of a terminal (ECMA-48, section 8.3.117), "" for
// none.
type Style string

// The styles in use.
const (
	Plain   Style = ""
	Bold    Style = "1"
	Dim     Style = "2"
	Red     Style = "31"
	Green   Style = "32"
	Yellow  Style = "33"
	Magenta Style = "35"
	Cyan    Style = "36"
	Alarm   Style = "1;31"
)

const (
	// maxClusterRunes bounds a grapheme cluster. The emoji of a family of four
	// with skin tones has eleven runes.
	maxClusterRunes = 12
	// windowBytes bounds the search for a cluster's end, which would otherwise be
	// quadratic in a chain of joiners. It fits maxClusterRunes.
	windowBytes = 64
	// ellipsis marks a line that was cut. It is one column wide.
	ellipsis = "…"
)

// Pen appends one line of untrusted text to a slice: escaped, coloured and
// truncated. One goroutine uses it.
type Pen struct {
	dst     []byte
	color   bool
	width   int // columns of the line, 0 for no bound
	columns int // written so far
	safe    int // length of dst where an ellipsis still fits
	full    bool
	scratch []byte
}

// NewPen returns a pen that appends a line to dst, of at most width columns,
// 0 for no bound.
func NewPen(dst []byte, width int, color bool) *Pen {
	return &Pen{dst: dst, color: color, width: max(width, 0), safe: len(dst)}
}

// Columns returns how many columns are written. Any text that was cut off is
// not counted.
func (p *Pen) Columns() int { return p.columns }

// End returns the slice with the line in it, without a line end.
func (p *Pen) End() []byte { return p.dst }

// Pad writes spaces up to a column, counted from 0.
func (p *Pen) Pad(column int) {
	for p.columns < column && !p.full {
		p.unit([]byte{' '}, 1)
	}
}

// Put writes text, which may be anything, in a style. Once the line is full it
// writes nothing more.
func (p *Pen) Put(style Style, text string) {
	if p.full || text == "" {
		return
	}
	styled := p.color && style != Plain
	if styled {
		p.dst = append(append(append(p.dst, "\x1b["...), style...), 'm')
	}
	for text != "" && !p.full {
		text = p.put(text)
	}
	if styled && !p.full {
		p.reset()
	}
}

// Word writes a space, unless the line is empty, and text.
func (p *Pen) Word(style Style, text string) {
	if text == "" {
		return
	}
	if p.columns > 0 {
		p.Put(Plain, " ")
	}
	p.Put(style, text)
}

// Column writes text as Word does and pads it to at least the given width.
func (p *Pen) Column(style Style, text string, columns int) {
	if p.columns > 0 {
		columns += p.columns + 1
	}
	p.Word(style, text)
	p.Pad(columns)
}

func (p *Pen) reset() { p.dst = append(p.dst, "\x1b[0m"...) }

// put writes the first unit of text and returns the rest.
func (p *Pen) put(text string) string {
	if n := asciiRun(text); n > 0 {
		return text[p.ascii(text[:n]):]
	}
	r, size := utf8.DecodeRuneInString(text)
	if !termsafe.Safe(r, size) || runeColumns(r) == 0 {
		p.scratch = termsafe.AppendEscape(p.scratch[:0], r, size, text[0])
		p.unit(p.scratch, len(p.scratch))
		return text[size:]
	}
	length := p.cluster(text)
	return text[length:]
}

// asciiRun returns the length of text's printable ASCII prefix. It excludes a
// last byte that a combining mark could follow.
func asciiRun(text string) int {
	n := 0
	for n < len(text) && text[n] >= ' ' && text[n] < 0x7f {
		n++
	}
	if n < len(text) && text[n] >= utf8.RuneSelf {
		n--
	}
	return max(n, 0)
}

// ascii writes as much printable ASCII as fits and returns the bytes consumed.
func (p *Pen) ascii(text string) int {
	if p.width > 0 && p.columns+len(text) > p.width {
		text = text[:p.width-p.columns+1] // the last one does not fit
		p.ascii(text[:len(text)-1])
		p.unit(nil, 1)
		return len(text)
	}
	p.dst = append(p.dst, text...)
	p.columns += len(text)
	switch {
	case p.columns < p.width:
		p.safe = len(p.dst)
	case p.columns == p.width && text != "":
		p.safe = len(p.dst) - 1
	}
	return len(text)
}

// cluster writes the grapheme cluster that text begins with and returns its
// length in text.
func (p *Pen) cluster(text string) int {
	window := text[:min(len(text), windowBytes)]
	cluster, _, columns, _ := uniseg.FirstGraphemeClusterInString(window, -1)
	p.scratch = p.scratch[:0]
	length, sum := 0, 0
	for range maxClusterRunes {
		if length == len(cluster) {
			break
		}
		r, size := utf8.DecodeRuneInString(cluster[length:])
		if !termsafe.Safe(r, size) {
			break
		}
		p.scratch = append(p.scratch, cluster[length:length+size]...)
		sum += runeColumns(r)
		length += size
	}
	p.unit(p.scratch, max(columns, sum))
	return length
}

// unit appends b whole, or the ellipsis if it does not fit.
func (p *Pen) unit(b []byte, columns int) {
	if p.width > 0 && p.columns+columns > p.width {
		p.dst = append(p.dst[:p.safe], ellipsis...)
		if p.color {
			p.reset()
		}
		p.full = true
		return
	}
	p.dst = append(p.dst, b...)
	p.columns += columns
	if p.columns < p.width {
		p.safe = len(p.dst)
	}
}

// runeColumns returns the width of one rune by itself.
func runeColumns(r rune) int {
	if r >= ' ' && r < 0x7f {
		return 1
	}
	return uniseg.StringWidth(string(r))
}

// Columns returns how many columns text takes on a terminal, written by a Pen.
func Columns(text string) int {
	p := NewPen(nil, 0, false)
	p.Put(Plain, text)
	return p.columns
}

// Escape returns text as a Pen writes it, without colour or truncation.
func Escape(text string) string {
	p := NewPen(nil, 0, false)
	p.Put(Plain, text)
	return string(p.dst)
}
