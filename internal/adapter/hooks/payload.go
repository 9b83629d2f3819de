package hooks

import (
	"bytes"
	"encoding/json"
	"maps"
	"strings"
)

// maxNameBytes bounds the identifiers that are kept or put in an envelope.
const maxNameBytes = 256

type object = map[string]any

// payload is a JSON object from a tool. Members stay encoded, because most are
// never read and forms depend on the order of keys.
type payload map[string]json.RawMessage

// member decodes one member. Tools change their payloads between versions, so
// a member of another type counts as absent.
func member[T any](p payload, key string) T {
	var value, zero T
	if json.Unmarshal(p[key], &value) != nil {
		return zero
	}
	return value
}

func (p payload) text(key string) string { return member[string](p, key) }

// name returns a string member, cut to maxNameBytes.
func (p payload) name(key string) string {
	s := p.text(key)
	if len(s) > maxNameBytes {
		return strings.Clone(strings.ToValidUTF8(s[:maxNameBytes], ""))
	}
	return s
}

// child returns an object member, or an empty object.
func (p payload) child(key string) payload {
	if child := member[payload](p, key); child != nil {
		return child
	}
	return payload{}
}

// count returns a non-negative integer member, or nil.
func (p payload) count(key string) any {
	if n := member[*uint64](p, key); n != nil {
		return *n
	}
	return nil
}

// content returns a member without decoding it, or nil.
func (p payload) content(key string) any {
	if raw := p[key]; len(raw) > 0 && string(raw) != "null" {
		return raw
	}
	return nil
}

// keys returns the keys of an object member in their written order.
func (p payload) keys(key string) (keys []string) {
	d := json.NewDecoder(bytes.NewReader(p[key]))
	if token, _ := d.Token(); token != json.Delim('{') {
		return nil
	}
	for {
		token, _ := d.Token()
		name, ok := token.(string)
		if !ok || d.Decode(new(json.RawMessage)) != nil {
			return keys
		}
		keys = append(keys, name)
	}
}

// prune removes the members that are nil or empty strings.
func prune(o object) object {
	maps.DeleteFunc(o, func(_ string, v any) bool { return v == nil || v == "" })
	return o
}

// encode marshals values that came from JSON, which cannot fail.
func encode(v any) []byte {
	text, _ := json.Marshal(v)
	return text
}
