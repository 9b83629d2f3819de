package install

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/tailscale/hujson"

	"github.com/sluice-relay/sluice/internal/lib/termsafe"
)

const (
	byteOrderMark = "\ufeff"
	whiteSpace    = " \t\r\n"
	maxBrackets   = 100_000 // bounds the parser's recursion
)

var errTooManyBrackets = fmt.Errorf("the file has more than %d arrays and objects (fixed limit)", maxBrackets)

// document is JSON text, perhaps with comments. An edit splices the text and
// parses it again, which invalidates all nodes.
type document struct {
	text string
	root node
}

func parse(text string) (*document, error) {
	if strings.ContainsRune(text, 0) {
		return nil, errors.New("the file is UTF-16 or binary; save it as UTF-8")
	}
	if strings.Count(text, "[")+strings.Count(text, "{") > maxBrackets {
		return nil, errTooManyBrackets
	}
	// The parser accepts neither a byte order mark nor a comment that ends
	// without a newline. Offsets must stay the same.
	input := []byte(text + "\n")
	if strings.HasPrefix(text, byteOrderMark) {
		copy(input, "   ")
	}
	root, err := hujson.Parse(input)
	if err != nil {
		return nil, fmt.Errorf("invalid JSON: %s", termsafe.Printable(strings.TrimPrefix(err.Error(), "hujson: "), 120))
	}
	return &document{text, node{value: &root, first: &root}}, nil
}

// node is the root, a member of an object or an element of an array.
type node struct {
	name   string // of a member
	index  int
	value  *hujson.Value
	first  *hujson.Value // the name of a member, otherwise the value
	parent *node
}

func (n node) kind() hujson.Kind { return n.value.Value.Kind() }

// comma returns the offset of the comma after n, if there is one.
func (n node) comma() int { return n.value.EndOffset + len(n.value.AfterExtra) }

func (n node) children() (list []node) {
	switch v := n.value.Value.(type) {
	case *hujson.Object:
		for i := range v.Members {
			m := &v.Members[i]
			list = append(list, node{m.Name.Value.(hujson.Literal).String(), i, &m.Value, &m.Name, &n})
		}
	case *hujson.Array:
		for i := range v.Elements {
			list = append(list, node{"", i, &v.Elements[i], &v.Elements[i], &n})
		}
	}
	return list
}

// members returns the members with a name. JSON allows more than one.
func (n node) members(name string) (list []node) {
	for _, child := range n.children() {
		if child.name == name {
			list = append(list, child)
		}
	}
	return list
}

// path returns the names that lead to n, such as /hooks/Stop.
func (n node) path() string {
	if n.parent == nil {
		return ""
	}
	return n.parent.path() + "/" + n.name
}

func (n node) decode(into any) error {
	v := n.value.Clone()
	v.Standardize()
	return json.Unmarshal(v.Pack(), into)
}

func (d *document) source(n node) string { return d.text[n.value.StartOffset:n.value.EndOffset] }

func (d *document) splice(start, end int, text string) error {
	edited, err := parse(d.text[:start] + text + d.text[end:])
	if err == nil {
		*d = *edited
	}
	return err
}

func (d *document) replace(n node, text string) error {
	return d.splice(n.value.StartOffset, n.value.EndOffset, text)
}

// add appends a value to an array, or with a name to an object. It goes after
// any comments, so that they stay beside what they describe.
func (d *document) add(parent node, name string, value any) error {
	closer := parent.value.EndOffset - 1
	at := len(strings.TrimRight(d.text[:closer], whiteSpace))
	siblings := parent.children()
	item := d.lineBreak(parent)
	if name != "" {
		item += `"` + name + `": `
	}
	item += format(value)
	if len(siblings) == 0 {
		if d.lineBreak(parent) != "" && !strings.Contains(d.source(parent), "\n") {
			item += newline(d.text) + d.indent(parent)
		}
		return d.splice(at, at, item)
	}
	comma := siblings[len(siblings)-1].comma()
	if d.text[comma] == ',' {
		return d.splice(at, at, item+",")
	}
	return d.splice(comma, at, ","+d.text[comma:at]+item)
}

// remove deletes n with one comma and the white space before it. It is the
// exact inverse of add, except for white space in a parent that becomes empty.
func (d *document) remove(n node) error {
	before, after := d.text[:n.first.StartOffset], d.text[n.value.EndOffset:]
	if d.text[n.comma()] == ',' {
		after = string(n.value.AfterExtra) + d.text[n.comma()+1:]
	} else if n.index > 0 {
		comma := n.parent.children()[n.index-1].comma()
		before = before[:comma] + before[comma+1:]
	}
	// A line comment needs a newline after it.
	if !endsInLineComment(n.first.BeforeExtra) || strings.HasPrefix(strings.TrimLeft(after, " \t\r"), "\n") {
		before = strings.TrimRight(before, whiteSpace)
	}
	return d.splice(0, len(d.text), before+after)
}

// endsInLineComment reports whether the last comment in extra would swallow a
// value that follows it directly.
func endsInLineComment(extra hujson.Extra) bool {
	_, err := parse(strings.TrimRight(string(extra), whiteSpace) + "0")
	return err != nil
}

// format encodes a value on one line, which keeps the diff short enough to read.
func format(value any) string {
	var text strings.Builder
	encoder := json.NewEncoder(&text)
	encoder.SetEscapeHTML(false)
	_ = encoder.Encode(value) // only strings and integers
	return strings.TrimSpace(text.String())
}

// lineBreak returns the newline and indentation that precede a child of n, or
// "" if n is written on one line. An empty n follows the style of its parent.
func (d *document) lineBreak(n node) string {
	if source := d.source(n); !strings.Contains(source, "\n") {
		if !bare(source) {
			return ""
		}
		if n.parent != nil && d.lineBreak(*n.parent) == "" {
			return ""
		}
	}
	return newline(d.text) + d.indent(n) + d.indentStep()
}

// indent returns the indentation of the line on which n starts.
func (d *document) indent(n node) string {
	before := d.text[:n.first.StartOffset]
	line := before[strings.LastIndexByte(before, '\n')+1:]
	return line[:len(line)-len(strings.TrimLeft(line, " \t"))]
}

func (d *document) indentStep() string {
	var step string
	if members := d.root.children(); len(members) > 0 {
		step = d.indent(members[0])
	}
	return cmp.Or(step, "  ")
}

func newline(text string) string {
	if strings.Contains(text, "\r\n") {
		return "\r\n"
	}
	return "\n"
}
