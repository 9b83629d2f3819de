package render

import (
	"cmp"
	"slices"
)

// Terminal widths from which a line has room for more than type and gist.
const (
	Medium = 72
	Wide   = 120
)

// Field is one part of a line.
type Field struct {
	Style Style
	Text  string
	// Columns is the width that the text is padded to.
	Columns int
	// MinWidth is the narrowest terminal that shows the field.
	MinWidth int
}

// Fits reports whether a line may be at least width columns wide.
func (o Options) Fits(width int) bool { return o.Width <= 0 || o.Width >= width }

// Fit appends a line of the fields of head and then of gist, and may modify
// both. If head would leave the gist less than a third of the width, its fields
// are shortened to their Columns, the highest MinWidth first.
func Fit(dst []byte, o Options, head []Field, gist ...Field) []byte {
	hidden := func(f Field) bool { return f.Text == "" || !o.Fits(f.MinWidth) }
	head, gist = slices.DeleteFunc(head, hidden), slices.DeleteFunc(gist, hidden)
	if o.Width > 0 {
		shorten(head, span(head)+min(span(gist), o.Width/3)-1-o.Width)
	}
	p := NewPen(dst, o.Width, o.Color)
	fields := append(head, gist...)
	for i, f := range fields {
		if i == len(fields)-1 || !o.Fits(Medium) {
			f.Columns = 0
		}
		p.Column(f.Style, f.Text, f.Columns)
	}
	return p.End()
}

// span returns the columns that fields take, with a space after each.
func span(fields []Field) (columns int) {
	for _, f := range fields {
		columns += max(Columns(f.Text), f.Columns) + 1
	}
	return columns
}

// shorten takes up to excess columns from the texts of fields.
func shorten(fields []Field, excess int) {
	order := make([]*Field, len(fields))
	for i := range fields {
		order[i] = &fields[i]
	}
	slices.SortStableFunc(order, func(a, b *Field) int { return cmp.Compare(b.MinWidth, a.MinWidth) })
	for _, f := range order {
		has := Columns(f.Text)
		if keep := max(has-excess, f.Columns, 1); keep < has {
			p := NewPen(nil, keep, false)
			p.Put(Plain, f.Text)
			f.Text, excess = string(p.End()), excess-(has-keep)
		}
	}
}
