package canon

import (
	"errors"
	"fmt"
	"slices"

	"github.com/sluice-relay/sluice/codec/rawjson"
)

// ErrJSON means that a text has no canonical form.
var ErrJSON = errors.New("invalid JSON")

// Writer reads one JSON text and writes its canonical form. The zero value is
// ready for Canonical or Reset.
type Writer struct {
	Src []byte // borrowed until the next Reset
	At  int    // next byte of Src
	Out []byte

	depth   int      // levels that may still open
	members []member // of all open objects, outermost first
	sorted  []byte   // scratch for sorting members
}

// member locates a member at Writer.Out[start:end]. name is the length of its
// escaped name without quotes.
type member struct{ start, name, end int }

func (m member) nameIn(out []byte) []byte { return out[m.start+1:][:m.name] }

// Canonical appends the canonical form of src to dst, which it must not overlap.
// It returns ErrJSON for invalid JSON or UTF-8, trailing data, duplicate names,
// or nesting deeper than depth.
func (c *Writer) Canonical(dst, src []byte, depth int) ([]byte, error) {
	c.Reset(dst, src, depth)
	defer c.Reset(nil, nil, 0)
	if err := c.Value(); err != nil {
		return dst, err
	}
	c.Space()
	if c.At < len(src) {
		return dst, c.Fail("unexpected text after the value")
	}
	return c.Out, nil
}

// Reset starts reading src, which may nest depth levels, and appending to dst.
func (c *Writer) Reset(dst, src []byte, depth int) {
	c.Src = src
	c.At = 0
	c.Out = dst
	c.depth = depth
	c.members = c.members[:0]
}

// Shrink drops the buffers that hold more than keepBytes.
func (c *Writer) Shrink(keepBytes int) {
	if cap(c.sorted) > keepBytes {
		c.sorted = nil
	}
	if cap(c.members) > keepBytes/64 {
		c.members = nil
	}
}

// Fail returns ErrJSON with a reason and the current offset.
func (c *Writer) Fail(reason string) error {
	return fmt.Errorf("%w: %s at byte %d", ErrJSON, reason, c.At)
}

// Space skips white space.
func (c *Writer) Space() { c.At = rawjson.SkipSpace(c.Src, c.At) }

// Take skips white space and consumes b if it is next.
func (c *Writer) Take(b byte) bool {
	c.Space()
	if c.At == len(c.Src) || c.Src[c.At] != b {
		return false
	}
	c.At++
	return true
}

// Value reads the next value and writes its canonical form.
func (c *Writer) Value() error {
	c.Space()
	if c.At == len(c.Src) {
		return c.Fail("expected a value")
	}
	switch b := c.Src[c.At]; {
	case b == '"':
		return c.Quoted()
	case b == '{':
		return c.nested(c.object)
	case b == '[':
		return c.nested(c.array)
	case b == '-' || rawjson.IsDigit(b):
		end, ok := rawjson.NumberEnd(c.Src, c.At)
		if !ok {
			return c.Fail("invalid number")
		}
		c.Out = append(c.Out, c.Src[c.At:end]...)
		c.At = end
		return nil
	}
	for _, literal := range [...]string{"true", "false", "null"} {
		if rest := c.Src[c.At:]; len(rest) >= len(literal) && string(rest[:len(literal)]) == literal {
			c.Out = append(c.Out, literal...)
			c.At += len(literal)
			return nil
		}
	}
	return c.Fail("expected a value")
}

// nested reads a container whose opening bracket is next.
func (c *Writer) nested(inside func() error) error {
	if c.depth == 0 {
		return c.Fail("nested too deep")
	}
	c.depth--
	c.Out = append(c.Out, c.Src[c.At])
	c.At++
	err := inside()
	c.depth++
	return err
}

func (c *Writer) array() error {
	if c.Take(']') {
		c.Out = append(c.Out, ']')
		return nil
	}
	for {
		if err := c.Value(); err != nil {
			return err
		}
		if c.Take(']') {
			c.Out = append(c.Out, ']')
			return nil
		}
		if !c.Take(',') {
			return c.Fail("expected a comma or a closing bracket")
		}
		c.Out = append(c.Out, ',')
	}
}

func (c *Writer) object() error {
	if c.Take('}') {
		c.Out = append(c.Out, '}')
		return nil
	}
	base, ascending := len(c.members), true
	for {
		m, err := c.member()
		if err != nil {
			return err
		}
		if n := len(c.members); n > base && compareNames(c.members[n-1].nameIn(c.Out), m.nameIn(c.Out)) >= 0 {
			ascending = false
		}
		c.members = append(c.members, m)
		if c.Take('}') {
			break
		}
		if !c.Take(',') {
			return c.Fail("expected a comma or a closing bracket")
		}
		c.Out = append(c.Out, ',')
	}
	if !ascending {
		if err := c.sort(c.members[base:]); err != nil {
			return err
		}
	}
	c.members = c.members[:base]
	c.Out = append(c.Out, '}')
	return nil
}

func (c *Writer) member() (member, error) {
	c.Space()
	if c.At == len(c.Src) || c.Src[c.At] != '"' {
		return member{}, c.Fail("expected a member name")
	}
	m := member{start: len(c.Out)}
	if err := c.Quoted(); err != nil {
		return member{}, err
	}
	m.name = len(c.Out) - m.start - 2
	if !c.Take(':') {
		return member{}, c.Fail("expected a colon")
	}
	c.Out = append(c.Out, ':')
	err := c.Value()
	m.end = len(c.Out)
	return m, err
}

// sort sorts one object's members, which are at the end of out.
func (c *Writer) sort(members []member) error {
	start := members[0].start
	slices.SortFunc(members, func(a, b member) int {
		return compareNames(a.nameIn(c.Out), b.nameIn(c.Out))
	})
	c.sorted = c.sorted[:0]
	for i, m := range members {
		if i > 0 {
			if compareNames(members[i-1].nameIn(c.Out), m.nameIn(c.Out)) == 0 {
				return c.Fail("a member name occurs twice in the object that ends")
			}
			c.sorted = append(c.sorted, ',')
		}
		c.sorted = append(c.sorted, c.Out[m.start:m.end]...)
	}
	copy(c.Out[start:], c.sorted)
	return nil
}
