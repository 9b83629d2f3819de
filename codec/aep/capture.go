package aep

import (
	_ "embed"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// Ceiling is the capture level that a subscription asks not to exceed. The
// zero value is NoCeiling. Ceilings are comparable with ==.
type Ceiling uint8

// NoCeiling lets every event pass as it is.
const NoCeiling Ceiling = 0

// CeilingAt returns the ceiling for level l. Any goroutine.
func CeilingAt(l Level) Ceiling { return Ceiling(l) + 1 }

// Level returns the level of the ceiling, and false for NoCeiling.
func (c Ceiling) Level() (Level, bool) {
	if c == NoCeiling {
		return 0, false
	}
	return Level(c - 1), true
}

// Hides reports whether the ceiling is below level l.
func (c Ceiling) Hides(l Level) bool {
	limit, isSet := c.Level()
	return isSet && limit < l
}

// String returns the wire name of the level, or "" for NoCeiling.
func (c Ceiling) String() string {
	if l, ok := c.Level(); ok {
		return l.String()
	}
	return ""
}

// ResultLevel decides how an event at level event is delivered under a ceiling
// (R242). If rewrite is false, it is delivered as received. Otherwise
// AppendDownlevel must reduce it to level to, which is LevelNone or
// LevelMetadata. An event at LevelNone that wrongly has data is rewritten under
// a ceiling of none. For an [Event], use [Event.LevelUnder], which also covers
// one without `capture`. Any goroutine.
func ResultLevel(event Level, hasData bool, ceiling Ceiling) (to Level, rewrite bool) {
	limit, ok := ceiling.Level()
	switch {
	case !ok:
		return event, false
	case limit == LevelNone:
		return LevelNone, event > LevelNone || hasData
	case event <= limit:
		return event, false
	}
	// A relay does not redact, so it cannot label an event "redacted".
	return LevelMetadata, true
}

// fieldRule says how a payload member is treated at level metadata.
type fieldRule uint8

const (
	fieldKeep     fieldRule = iota
	fieldDrop               // its level is redacted or full (R246)
	fieldPrompt             // replaced by a generated sentence (R249)
	fieldLabel              // replaced by the id of its element (R250)
	fieldNumbers            // keeps numbers and booleans only (R251)
	fieldUnlisted           // removed, but for the listed members below it (R247)
)

var fieldRules = map[string]fieldRule{
	"metadata":             fieldKeep,
	"redacted":             fieldDrop,
	"full":                 fieldDrop,
	"synthesized-prompt":   fieldPrompt,
	"id-of-element":        fieldLabel,
	"numbers-and-booleans": fieldNumbers,
}

// fieldTable has the listed members of one type: paths in ascending order, and
// the rule and level of each.
type fieldTable struct {
	paths  []string
	rules  []fieldRule
	levels []Level
}

//go:embed capture-fields.json
var captureFieldsText []byte

// captureFields has one table for each type with a payload schema or a row in
// ownMetadata (R245).
var captureFields = mustCaptureFields(captureFieldsText, ownMetadata)

// mustCaptureFields compiles the embedded schemas together with Sluice's own
// members, and panics if they are invalid. No input can cause that.
func mustCaptureFields(text []byte, own map[string]string) map[string]*fieldTable {
	var file struct {
		Types map[string]map[string]string `json:"types"`
	}
	if err := json.Unmarshal(text, &file); err != nil {
		panic(fmt.Sprintf("aep: capture-fields.json: %v", err))
	}
	for typ, paths := range own {
		fields := map[string]string{}
		for path := range strings.FieldsSeq(paths) {
			fields[path] = "metadata"
		}
		maps.Copy(fields, file.Types[typ]) // the schema decides
		file.Types[typ] = fields
	}
	tables := make(map[string]*fieldTable, len(file.Types))
	for typ, fields := range file.Types {
		table := &fieldTable{}
		for path := range fields {
			table.paths = append(table.paths, path)
		}
		slices.Sort(table.paths)
		for _, path := range table.paths {
			rule, ok := fieldRules[fields[path]]
			if !ok {
				panic("aep: capture-fields.json: " + typ + " " + path)
			}
			table.rules = append(table.rules, rule)
			table.levels = append(table.levels, contentLevel(fields[path]))
		}
		tables[typ] = table
	}
	return tables
}

// fieldRange is a position in a payload, held as the range of table paths that
// start with the path walked so far. length is that path's length. Paths are
// joined strings (R246), so a member literally named "error.message" also
// matches.
type fieldRange struct {
	table  *fieldTable
	lo, hi int
	length int
}

// root returns the range of the payload itself.
func (t *fieldTable) root() fieldRange {
	return fieldRange{table: t, hi: len(t.paths)}
}

// member returns the range of the member with a decoded name, which is
// borrowed until return.
func (r fieldRange) member(name string) fieldRange {
	if r.length == 0 {
		return r.step("", name)
	}
	return r.step(".", name)
}

// element returns the range of the elements of an array.
func (r fieldRange) element() fieldRange { return r.step("[]", "") }

func (r fieldRange) step(separator, name string) fieldRange {
	paths := r.table.paths
	from := r.length
	lo := r.lo
	hi := r.hi
	for lo < hi {
		middle := int(uint(lo+hi) >> 1)
		if lessPair(paths[middle][from:], separator, name) {
			lo = middle + 1
		} else {
			hi = middle
		}
	}
	next := fieldRange{r.table, lo, lo, from + len(separator) + len(name)}
	for next.hi < r.hi && len(paths[next.hi]) >= next.length &&
		paths[next.hi][from+len(separator):next.length] == name &&
		strings.HasPrefix(paths[next.hi][from:], separator) {
		next.hi++
	}
	return next
}

// lessPair reports whether s sorts before the strings a and b, joined.
func lessPair(s, a, b string) bool {
	head := s[:min(len(a), len(s))]
	if head != a {
		return head < a
	}
	return s[len(a):] < b
}

// plain reports whether a value at this path is kept as it is: its level
// allows it and no path lies below.
func (r fieldRange) plain() bool {
	if r.rule() != fieldKeep {
		return false
	}
	if r.hi-r.lo == 1 {
		return true
	}
	object, array := r.below()
	return !object && !array
}

// rule returns the rule of the path itself.
func (r fieldRange) rule() fieldRule {
	if r.lo < r.hi && len(r.table.paths[r.lo]) == r.length {
		return r.table.rules[r.lo]
	}
	return fieldUnlisted
}

// below reports whether the table has paths under this one through "." and
// through "[]", that is, whether the value ought to be an object or an array.
func (r fieldRange) below() (object, array bool) {
	for _, path := range r.table.paths[r.lo:r.hi] {
		rest := path[r.length:]
		object = object || strings.HasPrefix(rest, ".")
		array = array || strings.HasPrefix(rest, "[]")
	}
	return object, array
}
