package exactjson

import (
	jsonv1 "encoding/json"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
	"fmt"
	"reflect"
)

// ErrRepeated means that readers may disagree on the value of a member.
var ErrRepeated = errors.New("a member is repeated")

var (
	exact = json.JoinOptions(jsonv1.DefaultOptionsV1(),
		json.MatchCaseInsensitiveNames(false),
		json.WithUnmarshalers(json.UnmarshalFromFunc(forgetEarlier)))

	// unique takes two spellings of a field's name for a repeat. It reads on after a
	// value of the wrong type, so such a value hides no repeat.
	unique = json.JoinOptions(jsonv1.DefaultOptionsV1(), jsontext.AllowDuplicateNames(false))
)

// Unmarshal is [jsonv1.Unmarshal], except that it ignores a member whose name differs
// from a field's in case, and that a member replaces its field's whole value. So of
// repeated members the last one counts, though each must have the field's type. The
// text is borrowed until return.
func Unmarshal(text []byte, v any) error { return json.Unmarshal(text, v, exact) }

// forgetEarlier clears the target of a member, so that repeated objects are not
// merged. It leaves the decoding to package json.
func forgetEarlier(d *jsontext.Decoder, target any) error {
	if d.StackDepth() > 0 {
		reflect.ValueOf(target).Elem().SetZero()
	}
	return errors.ErrUnsupported
}

// UnmarshalUnique is [Unmarshal] for a text that must have only one reading. It
// returns ErrRepeated, and leaves v alone, if an object at any depth repeats a name,
// or if several members match one field when case is ignored.
func UnmarshalUnique(text []byte, v any) error {
	t := reflect.TypeOf(v)
	if t == nil || t.Kind() != reflect.Pointer || !jsonv1.Valid(text) {
		return Unmarshal(text, v) // for its error
	}
	err := json.Unmarshal(text, reflect.New(t.Elem()).Interface(), unique)
	// In valid JSON, only a repeat is an error of syntax.
	if repeat, ok := errors.AsType[*jsonv1.SyntaxError](err); ok {
		return fmt.Errorf("%w near byte %d", ErrRepeated, repeat.Offset)
	}
	return Unmarshal(text, v)
}
