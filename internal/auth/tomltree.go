package auth

import (
	"errors"
	"slices"

	"github.com/pelletier/go-toml/v2"
	"github.com/pelletier/go-toml/v2/unstable"
)

// node is a key of a TOML document. The library parses the text and its values, but its
// Unmarshal keeps no places, and compares each key with all earlier ones
// (https://github.com/pelletier/go-toml/pull/1100). So this file builds the tables.
type node struct {
	kind   nodeKind
	offset int // of its first mention

	keys     map[string]*node // of a table
	values   map[string]any   // of a table, as toml.Unmarshal would return them
	elements []*node          // of an array of tables
}

// nodeKind says how a key was defined, which decides what may extend it.
type nodeKind uint8

const (
	rootTable    nodeKind = iota
	impliedTable          // the a of [a.b]
	headedTable           // [a]
	dottedTable           // the a of a.b = 1
	tableArray            // [[a]]
	plainValue            // a = 1, and also an inline table
)

// invalidTOML is where a document breaks a rule.
type invalidTOML struct{ offset int }

func newTable(kind nodeKind, offset int) *node {
	return &node{kind: kind, offset: offset, keys: map[string]*node{}, values: map[string]any{}}
}

// decodeTOML returns the root of a document.
func decodeTOML(text []byte) (*node, *invalidTOML) {
	root := newTable(rootTable, 0)
	current := root
	var p unstable.Parser
	for p.Reset(text); p.NextExpression(); {
		var wrong *invalidTOML
		switch e := p.Expression(); e.Kind {
		case unstable.Table:
			current, wrong = root.define(e, impliedTable, headedTable)
		case unstable.ArrayTable:
			current, wrong = root.define(e, impliedTable, tableArray)
		default:
			_, wrong = current.define(e, dottedTable, plainValue)
		}
		if wrong != nil {
			return nil, wrong
		}
	}
	if p.Error() == nil {
		return root, nil
	}
	wrong := &invalidTOML{}
	if at, ok := errors.AsType[*unstable.ParserError](p.Error()); ok {
		wrong.offset = int(p.Range(at.Highlight).Offset)
	}
	return nil, wrong
}

// define adds the key of an expression to the table t, and returns its node. The key's last part
// is of the kind last, and the others are of the kind leading.
func (t *node) define(e *unstable.Node, leading, last nodeKind) (_ *node, wrong *invalidTOML) {
	for parts := e.Key(); parts.Next() && wrong == nil; {
		name, offset := string(parts.Node().Data), int(parts.Node().Raw.Offset)
		kind := leading
		if parts.IsLast() {
			kind = last
		}
		n := t.keys[name]
		switch {
		case n != nil && !n.extend(kind):
			return nil, &invalidTOML{offset}
		case n != nil:
		case kind == plainValue:
			n = &node{kind: kind, offset: offset}
			t.values[name], wrong = decodeValue(e.Value())
		default:
			n = newTable(kind, offset)
			t.values[name] = n.values
		}
		t.keys[name] = n
		if kind == tableArray {
			element := newTable(headedTable, offset)
			n.elements = append(n.elements, element)
			earlier, _ := t.values[name].([]any)
			t.values[name] = append(earlier, element.values)
		}
		t = n
		if n.kind == tableArray {
			t = n.elements[len(n.elements)-1]
		}
	}
	return t, wrong
}

// extend notes a further mention of n as a kind, and reports whether TOML allows it.
func (n *node) extend(kind nodeKind) bool {
	switch {
	case n.kind == plainValue:
		return false
	case kind == headedTable && n.kind == impliedTable:
		n.kind = headedTable
		return true
	}
	return kind == impliedTable || (kind == n.kind && kind != headedTable)
}

func decodeValue(v *unstable.Node) (_ any, wrong *invalidTOML) {
	switch v.Kind {
	case unstable.String:
		return string(v.Data), nil
	case unstable.InlineTable:
		t := newTable(plainValue, 0)
		for members := v.Children(); members.Next() && wrong == nil; {
			_, wrong = t.define(members.Node(), dottedTable, plainValue)
		}
		return t.values, wrong
	case unstable.Array:
		all := []any{}
		for elements := v.Children(); elements.Next() && wrong == nil; {
			var element any
			element, wrong = decodeValue(elements.Node())
			all = append(all, element)
		}
		return all, wrong
	}
	var scalar map[string]any
	if toml.Unmarshal(slices.Concat([]byte("v="), v.Data), &scalar) != nil {
		return nil, &invalidTOML{int(v.Raw.Offset)}
	}
	return scalar["v"], nil
}
