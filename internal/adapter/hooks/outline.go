package hooks

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
)

// maxArgumentBytes is the longest argument that is not taken for content.
const maxArgumentBytes = 256

// These are words in the names of tools and arguments.
var (
	writeWords = strings.Fields(`write edit editor patch append prepend replace insert save upload put push create update modify add set store`)
	pathWords  = strings.Fields(`path paths file files filename filepath dir directory folder notebook destination dest`)
	// placeWords say where and how a tool writes.
	placeWords = strings.Fields(`url uri repo repository owner project branch ref bucket key host id name
		mode type encoding action operation command sha target to from`)
	codeWords    = strings.Fields(`command commands cmd script code query sql statement expression function args argv arguments url uri`)
	contentWords = strings.Fields(`content contents text body data bytes blob payload patch diff edits lines replacement
		base64 markdown html attachment attachments stdin`)
)

func omitted(size int) string { return fmt.Sprintf("[OMITTED: %d bytes]", size) }

// outliner copies the arguments of an unfamiliar tool without content.
type outliner struct {
	in         *json.Decoder
	out        bytes.Buffer
	writes     bool // whether the tool puts something into a file
	incomplete bool
}

// outlineArguments returns a tool's input as JSON. It shows what a tool runs or
// where it acts, and omits what it stores or sends. An omission makes the
// outline incomplete, unless it is surely what goes into a file.
func outlineArguments(tool string, input json.RawMessage) (outline string, incomplete bool) {
	if !json.Valid(input) { // More would never be false
		return "", len(input) > 0
	}
	o := outliner{in: json.NewDecoder(bytes.NewReader(input))}
	o.in.UseNumber()
	var members payload
	_ = json.Unmarshal(input, &members) // another type has no members
	o.writes = writesFile(tool, members)
	o.value("")
	if outline = o.out.String(); outline == "{}" || outline == "null" {
		return "", false
	}
	return outline, o.incomplete
}

// writesFile reports whether a call puts something into a file, judged by names.
func writesFile(tool string, input payload) bool {
	hasPath := false
	for key := range input {
		hasPath = hasPath || slices.ContainsFunc(nameWords(key), among(pathWords))
	}
	action := nameWords(tool + " " + input.name("command") + " " + input.name("action") + " " + input.name("operation"))
	return hasPath && slices.ContainsFunc(action, among(writeWords))
}

// value copies the next value. role is the last word of the member's name, or
// that of an outer member which holds content.
func (o *outliner) value(role string) {
	token, err := o.in.Token()
	switch v := token.(type) {
	case json.Delim:
		o.out.WriteString(v.String())
		for first := true; o.in.More(); first = false {
			if !first {
				o.out.WriteByte(',')
			}
			if v == '{' {
				o.member(role)
			} else {
				o.value(role)
			}
		}
		end, _ := o.in.Token()
		fmt.Fprint(&o.out, end)
	case string:
		o.write(o.text(role, v))
	default:
		if err == nil {
			o.write(v)
		}
	}
}

func (o *outliner) member(outer string) {
	token, _ := o.in.Token()
	key, _ := token.(string)
	o.write(key)
	o.out.WriteByte(':')
	role, words := "", nameWords(key)
	if len(words) > 0 {
		role = words[len(words)-1]
	}
	switch {
	case slices.Contains(pathWords, role):
	case slices.Contains(contentWords, outer),
		len(words) > 1 && (words[0] == "old" || words[0] == "new") && slices.Contains([]string{"string", "str", "source", "code"}, role):
		role = "content"
	}
	o.value(role)
}

func (o *outliner) text(role, s string) string {
	short := len(s) <= maxArgumentBytes && !strings.Contains(s, "\n")
	switch content := slices.Contains(contentWords, role); {
	case isPatch(s):
		outline, _ := outlinePatch(s)
		o.incomplete = true
		return outline
	case s == "", short && slices.Contains(pathWords, role):
		return s
	case o.writes && short && slices.Contains(placeWords, role):
		return s
	case !o.writes && (slices.Contains(codeWords, role) || (short && !content)):
		return s
	default:
		o.incomplete = o.incomplete || !o.writes || !content
		return omitted(len(s))
	}
}

// write encodes a scalar with as few escapes as possible, so that a reader and
// the redactor see its real text.
func (o *outliner) write(v any) {
	e := json.NewEncoder(&o.out)
	e.SetEscapeHTML(false)
	if e.Encode(v) == nil {
		o.out.Truncate(o.out.Len() - len("\n"))
	}
}

func nameWords(name string) []string {
	return strings.FieldsFunc(snakeCase(name), func(r rune) bool { return r == '_' })
}

func among(list []string) func(string) bool {
	return func(s string) bool { return slices.Contains(list, s) }
}
