package aep

import (
	"bytes"
	"strconv"
	"strings"

	"github.com/sluice-relay/sluice/codec/rawjson"
)

// TypeUsage is the type of an event that only reports usage, in the members that
// run.finished has for it.
const TypeUsage = "x.sluice.usage.reported"

// Usage is the tokens and the cost that an event reports. No number is negative.
type Usage struct {
	InputTokens, OutputTokens int64
	Cost                      float64
	Currency                  string // shares the event's bytes
}

// Usage reads gen_ai.usage.input_tokens, gen_ai.usage.output_tokens and cost from
// the payload. A member of another type counts as absent, and so does a cost
// without a currency or a readable total.
func (e *Event) Usage() (u Usage) {
	data := e.fromData()
	// Searching is much faster than the walk, unless it looks for a quote first.
	if !bytes.Contains(data, []byte("_tokens")) && !bytes.Contains(data, []byte("currency")) {
		return u
	}
	for m := rawjson.MembersOf(data); m.Next(); {
		switch string(m.Name()) {
		case "gen_ai.usage.input_tokens":
			u.InputTokens = tokenCount(m.Value)
		case "gen_ai.usage.output_tokens":
			u.OutputTokens = tokenCount(m.Value)
		case "cost":
			u.Cost, u.Currency = readCost(m.Value)
		}
	}
	return u
}

// readCost returns a cost's total and currency, or neither. The total is a number, or a
// decimal in a string, which is how exact decimal types are usually serialized.
func readCost(raw []byte) (total float64, currency string) {
	member := firstMember(raw, "total")
	text := viewString(member)
	if !isNumber(member) {
		text = viewedString(member)
	}
	currency = viewedString(firstMember(raw, "currency"))
	isDecimal := strings.Trim(text, "0123456789.eE+-") == "" // ParseFloat also takes NaN, Inf and hexadecimal
	total, err := strconv.ParseFloat(text, 64)
	if err != nil || !isDecimal || total < 0 || currency == "" {
		return 0, ""
	}
	return total, currency
}

func tokenCount(raw []byte) int64 {
	if !isNumber(raw) {
		return 0
	}
	if n, ok := parsePlain(raw); ok {
		return n
	}
	number, whole := ParseInteger(raw)
	if n, fits := number.Int64(); whole && fits {
		return max(n, 0)
	}
	return 0
}

// DataString returns the string at a path of member names in the payload, or "".
// Of repeated members it takes the first. It allocates only if the string has
// escapes.
func (e *Event) DataString(path ...string) string {
	raw := e.fromData()
	for _, name := range path {
		raw = firstMember(raw, name)
	}
	return viewedString(raw)
}

// AnswersByControl reports whether a question asks for its answer as a command: its
// respond_via has "control", or names no way. It is false without a payload.
func (e *Event) AnswersByControl() bool {
	via := firstMember(e.fromData(), "respond_via")
	if kindOf(via) != '[' {
		return e.hasData
	}
	isEmpty := true
	for ways := rawjson.ElementsOf(via); ways.Next(); {
		if viewedString(ways.Value) == "control" {
			return true
		}
		isEmpty = false
	}
	return isEmpty
}

// Addressees returns the names in a question's data.for, or nil if it names nobody. It
// skips elements that are empty or not strings. The names may share the event's memory.
func (e *Event) Addressees() []string {
	return namesIn(firstMember(e.fromData(), "for"), viewedString)
}

// fromData returns text that begins with the payload, or nil. More may follow it.
func (e *Event) fromData() []byte {
	switch {
	case !e.hasData:
		return nil
	case e.dataAt == 0:
		return memberOf(e.Text(), "data")
	}
	return e.bytes()[e.dataAt:e.textEnd]
}

// firstMember is memberOf without the walk to the object's end.
func firstMember(raw []byte, name string) []byte {
	if kindOf(raw) != '{' {
		return nil
	}
	for m := rawjson.MembersOf(raw); m.Next(); {
		if rawEqual(m.RawName, name) {
			return m.Value
		}
	}
	return nil
}

// viewedString returns a raw value decoded if it is a string, else "". The result may
// share raw, which must never change.
func viewedString(raw []byte) string {
	switch {
	case kindOf(raw) != '"':
		return ""
	case bytes.IndexByte(raw, '\\') >= 0:
		return decodeString(raw)
	}
	return viewString(inner(raw))
}
