package aep

import (
	"cmp"
	"encoding/json"
	"maps"
	"strconv"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/codec/rawjson"
)

// fieldsFile is capture-fields.json, read for the checks below without the
// compiled tables.
var fieldsFile = func() (file struct {
	Types map[string]map[string]string `json:"types"`
},
) {
	if err := json.Unmarshal(captureFieldsText, &file); err != nil {
		panic(err)
	}
	return file
}()

// listedFields returns the members of a type in its schema and in ownMetadata, or nil.
func listedFields(typ string) map[string]string {
	fields := maps.Clone(fieldsFile.Types[typ])
	for path := range strings.FieldsSeq(ownMetadata[typ]) {
		if fields == nil {
			fields = map[string]string{}
		}
		fields[path] = cmp.Or(fields[path], "metadata")
	}
	return fields
}

func hasPathsBelow(fields map[string]string, path string) bool {
	for p := range fields {
		if strings.HasPrefix(p, path) {
			return true
		}
	}
	return false
}

// checkPayload walks a payload that claims to be at metadata, with paths
// spelled out, and fails on whatever should not be there. A nil path is the
// payload.
func checkPayload(t testing.TB, e *Event, typ string, path *string, raw []byte) {
	t.Helper()
	fields := listedFields(typ)
	if fields == nil {
		t.Errorf("R245: data in %s", typ)
		return
	}
	if path != nil && !hasPathsBelow(fields, *path+".") && !hasPathsBelow(fields, *path+"[]") {
		if fields[*path] == "" {
			t.Errorf("R247: %s is not listed: %s", *path, e.Text())
		}
		return // a listed member keeps its whole value
	}
	switch raw[0] {
	case '{':
		for m := rawjson.MembersOf(raw); m.Next(); {
			child := decodeString(m.RawName)
			if path != nil {
				child = *path + "." + child
			}
			checkField(t, e, fields, child, m.Value)
			checkPayload(t, e, typ, &child, m.Value)
		}
		if path != nil {
			checkLabel(t, fields, *path, raw)
		}
	case '[':
		child := *path + "[]"
		for el := rawjson.ElementsOf(raw); el.Next(); {
			checkField(t, e, fields, child, el.Value)
			checkPayload(t, e, typ, &child, el.Value)
		}
	}
}

func checkField(t testing.TB, e *Event, fields map[string]string, path string, raw []byte) {
	t.Helper()
	switch fields[path] {
	case "redacted", "full":
		t.Errorf("R246: %s is above metadata: %s", path, e.Text())
	case "synthesized-prompt":
		subject, _ := e.Subject()
		got := decodeString(raw)
		if !strings.HasPrefix(got, e.Agent()+" requests ") || !strings.HasSuffix(got, subject) {
			t.Errorf("R249: prompt %q", got)
		}
	case "numbers-and-booleans":
		for m := rawjson.MembersOf(raw); m.Next(); {
			if strings.IndexByte(`"{[n`, m.Value[0]) >= 0 {
				t.Errorf("R251: %s", raw)
			}
		}
	}
	if hasPathsBelow(fields, path+".") && raw[0] != '{' ||
		hasPathsBelow(fields, path+"[]") && raw[0] != '[' {
		t.Errorf("R248: shape of %s: %s", path, raw)
	}
}

// checkLabel checks the label of an object that is an element (R250).
func checkLabel(t testing.TB, fields map[string]string, path string, raw []byte) {
	t.Helper()
	if fields[path+".label"] != "id-of-element" {
		return
	}
	label := memberOf(raw, "label")
	if label == nil || label[0] != '"' {
		t.Fatalf("R250: label of %s: %s", path, raw)
	}
	id := memberOf(raw, "id")
	switch {
	case id != nil && id[0] == '"':
		if string(id) != string(label) {
			t.Errorf("R250: label %s of id %s", label, id)
		}
	case isNumber(id):
		if string(id) != string(inner(label)) {
			t.Errorf("R250: label %s of id %s", label, id)
		}
	default:
		if n, err := strconv.Atoi(string(inner(label))); err != nil || n < 1 {
			t.Errorf("R250: label %s without an id", label)
		}
	}
}
