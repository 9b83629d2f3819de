package aep

import (
	"github.com/sluice-relay/sluice/codec/rawjson"
)

// AuditCopy returns a command as its subscribers get it (R398). A person may have typed a
// password or a PIN into an answer, so the copy of one lacks answer.text, and has only the
// booleans of answer.values. A command that loses nothing is returned as it is; any other is
// scanned anew, with s.
func (s *Scanner) AuditCopy(command *Event) *Event {
	if command.Type() != "control.attention.respond" {
		return command
	}
	var d downleveler
	text := appendEdited(nil, command.Text(), "data", func(dst, data []byte) []byte {
		return appendEdited(dst, data, "answer", d.appendAnswerWithoutInput)
	})
	if !d.lostContent {
		return command
	}
	return s.rescan(text)
}

// appendEdited appends a raw object, with edit appending in place of each member of that name
// whose value is an object.
func appendEdited(dst, object []byte, name string, edit func(dst, value []byte) []byte) []byte {
	dst = append(dst, '{')
	start := len(dst)
	for m := rawjson.MembersOf(object); m.Next(); {
		dst = appendName(dst, start, m.RawName)
		if rawEqual(m.RawName, name) && kindOf(m.Value) == '{' {
			dst = edit(dst, m.Value)
		} else {
			dst = append(dst, m.Value...)
		}
	}
	return append(dst, '}')
}

// appendAnswerWithoutInput appends a raw answer without what a person may have typed.
func (d *downleveler) appendAnswerWithoutInput(dst, answer []byte) []byte {
	dst = append(dst, '{')
	start := len(dst)
	for m := rawjson.MembersOf(answer); m.Next(); {
		isValues := rawEqual(m.RawName, "values")
		switch {
		case isValues && kindOf(m.Value) == '{':
			dst = d.appendMembersIf(appendName(dst, start, m.RawName), m.Value, isBoolean)
		case isValues || rawEqual(m.RawName, "text"):
			d.lostContent = true
		default:
			dst = append(appendName(dst, start, m.RawName), m.Value...)
		}
	}
	return append(dst, '}')
}
