package rawjson

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strings"
	"testing"
)

// checkLong compares the long iterators with the plain ones. On invalid text they
// only have to end.
func checkLong(t *testing.T, value string) {
	t.Helper()
	array := []byte("[" + value + ",1]")
	isValid := json.Valid(array)
	plain := ElementsOf(array)
	for long := LongElementsOf(array); long.Next(); {
		if isValid && (!plain.Next() || !bytes.Equal(long.Value, plain.Value)) {
			t.Fatalf("%.300q: an element has %d bytes, want %d", value, len(long.Value), len(plain.Value))
		}
	}
	if isValid && plain.Next() {
		t.Fatalf("%.300q: an element is missing", value)
	}

	object := []byte(`{"a":` + value + `,"b":1}`)
	isValid = json.Valid(object)
	plainMembers := MembersOf(object)
	for long := LongMembersOf(object); long.Next(); {
		if isValid && (!plainMembers.Next() || !bytes.Equal(long.Value, plainMembers.Value)) {
			t.Fatalf("%.300q: a member has %d bytes, want %d", value, len(long.Value), len(plainMembers.Value))
		}
	}
	if isValid && plainMembers.Next() {
		t.Fatalf("%.300q: a member is missing", value)
	}
}

var trickyValues = []string{
	`{}`, `[[],{}]`, `"]"`, `"\"]}"`, `"\\"`, `"\\\"["`, `{"}":["\\\\","{"]}`, `"é\u2028\ud800"`,
	"\"\xff\"", `-1e400`, ` [ null ] `, `[`, `"`, `"\`, `{]`, `\"`,
}

// Sonic reads blocks of 64 bytes, and carries escapes and quotes from one to the next.
func TestLongIteratorsAtEveryBoundary(t *testing.T) {
	for _, boundary := range []int{shortBytes, maxSkipBytes} {
		for padding := boundary - 70; padding < boundary+4; padding++ {
			filler := strings.Repeat("x", padding)
			for _, value := range trickyValues {
				checkLong(t, `["`+filler+`",`+value+`,[`+value+`]]`)
			}
		}
	}
}

func TestLongIteratorsOnDeepAndWideValues(t *testing.T) {
	wide := strings.Repeat(`{"a":[]},`, maxSkipBytes) + "0"
	checkLong(t, strings.Repeat("[", 5000)+wide+strings.Repeat("]", 5000))
	checkLong(t, `{ "a" : [ `+wide+` ] , "b":{"c":[`+wide+`]},"d":-1,"e" :"}"}`)
	checkLong(t, strings.Repeat("[", 4*maxSkipBytes))
	checkLong(t, strings.Repeat("1", 2*shortBytes))
}

func FuzzLongIterators(f *testing.F) {
	for i, value := range trickyValues {
		f.Add(value, uint16(shortBytes+i), uint8(i))
	}
	f.Fuzz(func(t *testing.T, value string, padding uint16, repeats uint8) {
		checkLong(t, value)
		filler := strings.Repeat("x", int(padding))
		checkLong(t, `{"`+filler+`":[`+strings.Repeat(value+",", int(repeats))+value+`]}`)
	})
}

// BenchmarkSkip finds the end of one list.
func BenchmarkSkip(b *testing.B) {
	const attribute = `{"key":"gen_ai.request.model","value":{"stringValue":"sonnet"}}`
	list := func(element string, count int) string {
		return "[" + strings.Repeat(element+",", count-1) + element + "]"
	}
	record := list(attribute, 16)
	for _, c := range []struct{ name, value string }{
		{"record", record},
		{"batch", list(record, 512)},
		{"text", `{"text":"` + strings.Repeat("x", 300) + `"}`},
		{"tiny", list("[]", 1<<17)},
		{"deep", list(strings.Repeat("[", 100)+list("[]", maxSkipBytes/3)+strings.Repeat("]", 100), 12)},
	} {
		text := []byte("[" + c.value + "]")
		for _, way := range []struct {
			name string
			of   func([]byte) Elements
		}{{"ours", ElementsOf}, {"sonic", LongElementsOf}} {
			b.Run(fmt.Sprintf("%s/json=%s", c.name, way.name), func(b *testing.B) {
				b.SetBytes(int64(len(text)))
				for b.Loop() {
					elements := way.of(text)
					elements.Next()
				}
			})
		}
	}
}
