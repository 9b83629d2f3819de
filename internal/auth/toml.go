package auth

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

// document is a TOML file that is being read. It keeps the first error. Errors
// quote neither values nor unknown keys, since either can be a misplaced token.
type document struct {
	text []byte
	err  error
	line int // of err
}

// table is one table of a document.
type table struct {
	doc    *document
	node   *node
	values map[string]any
}

// parseTOML returns the root table, which is empty after a syntax error.
func parseTOML(text []byte) table {
	doc := &document{text: text}
	root, wrong := decodeTOML(text)
	if wrong != nil {
		line, column := doc.position(wrong.offset)
		doc.line, doc.err = line, syntaxError(text, line, column)
		root = &node{}
	}
	return table{doc, root, root.values}
}

// position returns the line and the column of an offset, which count from 1.
func (d *document) position(offset int) (line, column int) {
	before := d.text[:offset]
	return 1 + bytes.Count(before, []byte("\n")), offset - bytes.LastIndexByte(before, '\n')
}

// nodeOf returns the node of a key or, failing that, an empty one at its table's place.
func (t table) nodeOf(key string) *node {
	if n := t.node.keys[key]; n != nil {
		return n
	}
	return &node{kind: t.node.kind, offset: t.node.offset}
}

// failAt records an error at the line of a key or, failing that, of its table.
func (t table) failAt(key string, err error) {
	if t.doc.err != nil {
		return
	}
	t.doc.err = err
	if n := t.nodeOf(key); n.kind != rootTable {
		t.doc.line, _ = t.doc.position(n.offset)
	}
}

// fail records what is wrong with the value of a known key.
func (t table) fail(key, format string, args ...any) {
	t.failAt(key, &FieldError{key, fmt.Errorf(format, args...)})
}

func (t table) keys() []string { return slices.Sorted(maps.Keys(t.values)) }

// only fails for unknown keys, and for empty strings: an unset variable in a
// template must not silently lift a restriction.
func (t table) only(known ...string) {
	for _, key := range t.keys() {
		if !slices.Contains(known, key) {
			t.failAt(key, fmt.Errorf("unknown key; valid here: %s", strings.Join(known, ", ")))
		} else if t.values[key] == "" {
			t.fail(key, "must not be empty")
		}
	}
}

// value returns a key's value, or zero if it is absent. want describes T.
func value[T any](t table, key, want string) T {
	v, ok := t.values[key].(T)
	if !ok && t.values[key] != nil {
		t.fail(key, "must be %s", want)
	}
	return v
}

// list is value for an array.
func list[T any](t table, key, want string) (all []T) {
	for _, element := range value[[]any](t, key, want) {
		v, ok := element.(T)
		if !ok {
			t.fail(key, "must be %s", want)
		}
		all = append(all, v)
	}
	return all
}

func (t table) text(key string) string { return value[string](t, key, "a string in quotes") }

func (t table) texts(key string) []string {
	return list[string](t, key, "a list of strings in square brackets")
}

func (t table) number(key string, least, most int) int {
	n := value[int64](t, key, "a whole number")
	if t.values[key] != nil && (n < int64(least) || n > int64(most)) {
		t.fail(key, "must be from %d to %d", least, most)
	}
	return int(n)
}

func (t table) float(key string) float64 {
	if n, ok := t.values[key].(int64); ok {
		return float64(n)
	}
	return value[float64](t, key, "a number")
}

func (t table) time(key string) time.Time {
	const want = "a time with a zone and without quotes, such as 2030-01-31T12:00:00Z"
	at := value[time.Time](t, key, want)
	if t.values[key] != nil && at.IsZero() { // which would mean "never"
		t.fail(key, "must be %s", want)
	}
	return at
}

func (t table) table(key string) table {
	return table{t.doc, t.nodeOf(key), value[map[string]any](t, key, "a table")}
}

func (t table) tables(key string) (all []table) {
	array := t.nodeOf(key)
	for i, values := range list[map[string]any](t, key, "written [["+key+"]]") {
		n := array
		if i < len(array.elements) { // an inline array has none
			n = array.elements[i]
		}
		all = append(all, table{t.doc, n, values})
	}
	return all
}
