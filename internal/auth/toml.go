package auth

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/pelletier/go-toml/v2"
	"github.com/pelletier/go-toml/v2/unstable"
)

// document is a TOML file that is being read. It keeps the first error. Errors
// quote neither values nor unknown keys, since either can be a misplaced token.
type document struct {
	lines map[string]int // by path, such as /grant/0/name
	err   error
	line  int // of err
}

// table is one table of a document.
type table struct {
	doc    *document
	path   string
	values map[string]any
}

// parseTOML returns the root table, which is empty after a syntax error.
func parseTOML(text []byte) table {
	root := table{doc: &document{}}
	if err := toml.Unmarshal(text, &root.values); err != nil {
		root.values, root.doc.err = nil, errSyntax
		if at, ok := errors.AsType[*toml.DecodeError](err); ok {
			line, column := at.Position()
			root.doc.line = line
			root.doc.err = syntaxError(text, line, column)
		}
		return root
	}
	root.doc.lines = keyLines(text)
	return root
}

// keyLines returns the first line of each table and key of a valid document.
func keyLines(text []byte) map[string]int {
	lines, elements := map[string]int{}, map[string]int{}
	header := ""
	line := 1
	offset := uint32(0)
	var p unstable.Parser
	for p.Reset(text); p.NextExpression(); {
		e, path := p.Expression(), ""
		if e.Kind == unstable.KeyValue {
			path = header
		}
		for keys := e.Key(); keys.Next(); {
			key := keys.Node()
			line += bytes.Count(text[offset:key.Raw.Offset], []byte("\n"))
			offset = key.Raw.Offset
			path += "/" + string(key.Data)
			lines[path] = cmp.Or(lines[path], line)
			if e.Kind == unstable.ArrayTable && keys.IsLast() {
				elements[path]++
			}
			if n := elements[path]; n > 0 {
				path += "/" + strconv.Itoa(n-1)
				lines[path] = cmp.Or(lines[path], line)
			}
		}
		if e.Kind != unstable.KeyValue {
			header = path
		}
	}
	return lines
}

// failAt records an error at the line of a key or, failing that, of its table.
func (t table) failAt(key string, err error) {
	if t.doc.err != nil {
		return
	}
	t.doc.err = err
	for path := t.path + "/" + key; path != "" && t.doc.line == 0; path = path[:strings.LastIndexByte(path, '/')] {
		t.doc.line = t.doc.lines[path]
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
	return table{t.doc, t.path + "/" + key, value[map[string]any](t, key, "a table")}
}

func (t table) tables(key string) (all []table) {
	for i, values := range list[map[string]any](t, key, "written [["+key+"]]") {
		all = append(all, table{t.doc, t.path + "/" + key + "/" + strconv.Itoa(i), values})
	}
	return all
}
