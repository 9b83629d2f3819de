package exactjson

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"strings"

	"github.com/sluice-relay/sluice/codec/jsontext"
)

// ErrRepeated means that readers may disagree on the value of a member.
var ErrRepeated = errors.New("a member is repeated")

// Unmarshal is [json.Unmarshal], except that it ignores a member whose name differs
// from a field's in case. Of repeated members the last one counts. The text is
// borrowed until return.
func Unmarshal(text []byte, v any) error {
	if !json.Valid(text) {
		return json.Unmarshal(text, v) // for its error
	}
	var f filter
	f.value(bytes.TrimSpace(text), reflect.TypeOf(v))
	return json.Unmarshal(f.kept, v)
}

// UnmarshalUnique is [Unmarshal] for a text that must have only one reading. It
// returns ErrRepeated, and leaves v alone, if an object at any depth repeats a name,
// or if several members match one field when case is ignored.
func UnmarshalUnique(text []byte, v any) error {
	if !json.Valid(text) {
		return json.Unmarshal(text, v) // for its error
	}
	var f filter
	f.value(bytes.TrimSpace(text), reflect.TypeOf(v))
	if err := cmp.Or(f.repeated, checkNames(text)); err != nil {
		return err
	}
	return json.Unmarshal(f.kept, v)
}

func repeated(name string) error { return fmt.Errorf("%w: %.64q", ErrRepeated, name) }

// filter copies valid JSON without the members that no field names exactly.
type filter struct {
	kept     []byte
	repeated error // about the first field that several members match
}

var unmarshaler = reflect.TypeFor[json.Unmarshaler]()

// value copies a value that will be decoded into the type t.
func (f *filter) value(text []byte, t reflect.Type) {
	switch {
	case t == nil || reflect.PointerTo(t).Implements(unmarshaler):
		f.kept = append(f.kept, text...)
	case t.Kind() == reflect.Pointer:
		f.value(text, t.Elem())
	case t.Kind() == reflect.Struct && text[0] == '{':
		f.fields(text, t)
	case t.Kind() == reflect.Map && text[0] == '{':
		f.kept = append(f.kept, '{')
		for members := jsontext.MembersOf(text); members.Next(); {
			f.member(members.RawName, members.Value, t.Elem())
		}
		f.end('}')
	case (t.Kind() == reflect.Slice || t.Kind() == reflect.Array) && text[0] == '[':
		f.kept = append(f.kept, '[')
		for elements := jsontext.ElementsOf(text); elements.Next(); {
			f.value(elements.Value, t.Elem())
			f.kept = append(f.kept, ',')
		}
		f.end(']')
	default:
		f.kept = append(f.kept, text...)
	}
}

// fields copies, for each field of a struct, the last member that has its name.
func (f *filter) fields(object []byte, t reflect.Type) {
	f.kept = append(f.kept, '{')
	for _, field := range reflect.VisibleFields(t) {
		tag, _, _ := strings.Cut(field.Tag.Get("json"), ",")
		isEmbedded := field.Anonymous && tag == "" // its fields are listed too
		if !field.IsExported() || isEmbedded || tag == "-" {
			continue
		}
		if last := f.find(object, cmp.Or(tag, field.Name)); last.Value != nil {
			f.member(last.RawName, last.Value, field.Type)
		}
	}
	f.end('}')
}

// find returns the last member with a name. It has no Value if there is none.
func (f *filter) find(object []byte, name string) (last jsontext.Members) {
	var spelling []byte
	seen := false
	for members := jsontext.MembersOf(object); members.Next(); {
		spelling = jsontext.AppendUnescaped(spelling[:0], members.Name())
		if !strings.EqualFold(string(spelling), name) {
			continue
		}
		if seen && f.repeated == nil {
			f.repeated = repeated(name)
		}
		seen = true
		if string(spelling) == name {
			last = members
		}
	}
	return last
}

func (f *filter) member(rawName, value []byte, t reflect.Type) {
	f.kept = append(f.kept, rawName...)
	f.kept = append(f.kept, ':')
	f.value(value, t)
	f.kept = append(f.kept, ',')
}

// end closes an object or an array, each of whose items ends with a comma.
func (f *filter) end(bracket byte) {
	f.kept = append(bytes.TrimSuffix(f.kept, []byte(",")), bracket)
}

// checkNames fails if an object in valid JSON repeats a name. It reads the text once,
// however deep that is.
func checkNames(text []byte) error {
	var open []map[string]bool // the names so far, of each object around i
	for i := 0; i < len(text); i++ {
		switch text[i] {
		case '{':
			open = append(open, map[string]bool{})
		case '}':
			open = open[:len(open)-1]
		case '"':
			end := jsontext.StringEnd(text, i)
			next := jsontext.SkipSpace(text, end)
			if next < len(text) && text[next] == ':' {
				var name string
				_ = json.Unmarshal(text[i:end], &name) // a valid string; decoded as a map's key is
				names := open[len(open)-1]
				if names[name] {
					return repeated(name)
				}
				names[name] = true
			}
			i = end - 1
		}
	}
	return nil
}
