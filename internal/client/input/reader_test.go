package input

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/iotest"
)

// records returns "LINE:TEXT" for each record, then any error but io.EOF.
func records(r *Reader) string {
	var got []string
	for {
		rec, err := r.Next()
		if err != nil {
			if err != io.EOF {
				got = append(got, err.Error())
			}
			return strings.Join(got, " | ")
		}
		note := map[error]string{ErrTooLong: "long", ErrComma: "comma"}[rec.Err]
		got = append(got, fmt.Sprintf("%d:%s%s", rec.Line, rec.Text, note))
	}
}

func gzipped(text string) string {
	var b bytes.Buffer
	w := gzip.NewWriter(&b)
	_, _ = io.WriteString(w, text)
	_ = w.Close()
	return b.String()
}

// INPUT-2, INPUT-4: the records do not depend on compression or on read sizes.
func TestForms(t *testing.T) {
	f := func(name, text, want string) {
		t.Helper()
		for _, text := range []string{text, gzipped(text)} {
			for _, r := range []io.Reader{strings.NewReader(text), iotest.OneByteReader(strings.NewReader(text))} {
				if got := records(NewReader(r, 60)); got != want {
					t.Errorf("%s:\n got %q\nwant %q", name, got, want)
					return
				}
			}
		}
	}
	long := `"` + strings.Repeat("x", 50) + `"`
	f("empty", "", "")
	f("lines", "{ \"a\": 1.0 }\r\n\r\n  {}\t\r\nx", `1:{ "a": 1.0 } | 3:{} | 4:x`)
	f("byte order marks", "\ufeff{}\n\ufeff{}", "1:{} | 2:{}")
	f("log line", "[INFO] hi\n{}", "1:[INFO] hi | 2:{}")
	f("log line with braces", "[{a 1} {b 2}]\n{}", "1:[{a 1} {b 2}] | 2:{}")
	f("array in NDJSON", "{}\n[{}]\n{}", "1:{} | 2:[{}] | 3:{}")
	f("pretty", "{\r\n \"a\": \"<\\u00e9 \\\"}\",\r\n\r\n \"b\": 1e0\r\n}\r\n{\n}", `1:{"a":"<\u00e9 \"}","b":1e0} | 6:{}`)
	f("pretty after NDJSON", "{}\n{\n \"a\": 1\n}\n{}", `1:{} | 2:{"a":1} | 5:{}`)
	f("no indentation", "{\n\"a\": [\n1,\n{\n}\n]\n}", `1:{"a":[1,{}]}`)
	f("nested object on a line", "{\"a\": [\n  {\"b\":1}\n]}", `1:{"a":[{"b":1}]}`)
	f("concatenated", "{\n}{\n \"a\": 1\n}", `1:{} | 2:{"a":1}`)
	f("truncated object", "{\n \"a\": 1,\n{\n}", "1:{\t \"a\": 1, | 3:{}")
	f("newline in a string", "{\n \"a\": \"b\n c\"\n}\n{}", "1:{\t \"a\": \"b\t c\"\t} | 5:{}")
	f("long object", "{\n "+long+":\n "+long+"\n}\n{}", "1:long | 5:{}")
	f("array", `[{"a": "],"},7,"x y",{}]`, `1:{"a": "],"} | 1:7 | 1:"x y" | 1:{}`)
	f("arrays", "[]\n[\n {\n  \"a\": []\n },\n {}\n][{}]", `3:{"a":[]} | 6:{} | 7:{}`)
	f("long element", "[{"+long+":"+long+"},{}]", "1:long | 1:{}")
	f("open array", "[{}\n", "1:{} | line 1: the array has no closing ]; check whether the input is truncated")
	f("missing comma", "[{}\n{}]", "1:{} | line 1: expected a comma or ] after the array element")
	f("comma in an array", "[\n{},\n]", "2:{} | line 2: stray comma in the array; remove it")
	f("commas", "{},\n{},\n{}", "line 1: "+ErrComma.Error())
	f("pretty commas", "{\n}, {\n},\n{\n}", "line 1: "+ErrComma.Error())
	f("single commas", "{},\n{}\n{},\n{}", "1:{},comma | 2:{} | 3:{},comma | 4:{}")
	f("zstd", "\x28\xb5\x2f\xfd", "the input is compressed, but not with gzip; unpack it first: zstd -dc FILE")
	f("UTF-16LE", "\xff\xfe{\x00}\x00\r\x00\n\x00{\x00}\x00", "1:{} | 2:{}")
	f("UTF-16BE", "\xfe\xff\x00{\x00}", "1:{}")
	f("UTF-32LE", "\xff\xfe\x00\x00{\x00\x00\x00}\x00\x00\x00", "the input is UTF-32; save it as UTF-8")
	f("UTF-32BE", "\x00\x00\xfe\xff\x00\x00\x00{\x00\x00\x00}", "the input is UTF-32; save it as UTF-8")
}

func TestUnpackConvertsNothing(t *testing.T) {
	for name, text := range map[string]string{
		"UTF-16": "\xff\xfe{\x00", "UTF-16LE": "{\x00}\x00", "UTF-16BE": "\x00{\x00}", "UTF-32": "\xff\xfe\x00\x00",
	} {
		got, err := io.ReadAll(Unpack(strings.NewReader(text)))
		if len(got) > 0 || !strings.HasPrefix(fmt.Sprint(err), "the input is "+name+";") {
			t.Errorf("%s: %q, %v", name, got, err)
		}
	}
	const binary = "\xa2\xff\xfe\x00\r\n"
	if got, err := io.ReadAll(Unpack(strings.NewReader(gzipped(binary)))); string(got) != binary || err != nil {
		t.Errorf("binary data: %q, %v", got, err)
	}
}

func TestTruncatedGzip(t *testing.T) {
	packed := gzipped("{}\n{\"a\":1}\n")
	for cut := len(gzipMagic); cut < len(packed); cut++ {
		if got := records(NewReader(strings.NewReader(packed[:cut]), 60)); !strings.Contains(got, "gzip data is truncated") {
			t.Errorf("cut at %d: %s", cut, got)
		}
	}
}

// quietPipe fails the test when it is read, which would block.
type quietPipe struct{ *testing.T }

func (q quietPipe) Read([]byte) (int, error) {
	q.Error("waits for more input")
	return 0, errors.New("blocked")
}

// INPUT-1, INPUT-4: wherever a line is truncated, the next comes whole and at once.
func TestLivePipe(t *testing.T) {
	f := func(text string, want ...string) {
		t.Helper()
		r := NewReader(io.MultiReader(strings.NewReader(text), quietPipe{t}), 100)
		for _, w := range want {
			if rec, err := r.Next(); string(rec.Text) != w || err != nil {
				t.Fatalf("%q: got %q, %v, want %q", text, rec.Text, err, w)
			}
		}
	}
	f("{}\n", "{}")
	f("{\n}\n", "{}")
	f("[ {}", "{}")
	f("\xff\xfe{\x00}\x00\n\x00", "{}")
	f("{}\n{\"a\":\n", "{}", `{"a":`)
	const whole = `{"a":"\"","b":[1,{"c":{}},2],"d":true}`
	for cut := 1; cut < len(whole); cut++ {
		f(strings.Repeat(whole[:cut]+"\n"+whole+"\n", 2), whole[:cut], whole, whole[:cut], whole)
	}
}

// INPUT-3
func TestMemoryIsBounded(t *testing.T) {
	for _, c := range []struct{ start, fill, end, want string }{
		{"", "x", "\n{}", "1:long | 2:{}"},
		{"{}", " ", "\n{}", "1:{} | 2:{}"},
		{"{}", " ", "x", "1:long"},
		{"{", "\n", "}", "1:long"},
		{"{\n", " \"name\": \"value\",\n", "}", "1:long"},
		{`[{"`, "x", `":1},{}]`, "1:long | 1:{}"},
	} {
		r := NewReader(strings.NewReader(c.start+strings.Repeat(c.fill, 3*readBytes/len(c.fill))+c.end), 1000)
		if got, held := records(r), cap(r.piece)+cap(r.joined); got != c.want || held > 4000 {
			t.Errorf("%q: got %q, holding %d bytes", c, got, held)
		}
	}
}

// Any input gives the same records in any read size, and an indented object,
// alone or in an array, gives its compact form.
func FuzzReader(f *testing.F) {
	f.Add(`{"a":[{},{"b":"\\"},[],{}],"c":{}}`)
	f.Add("[{},\n1]{\n}, {\nx")
	f.Fuzz(func(t *testing.T, text string) {
		whole := records(NewReader(strings.NewReader("    "+text), 20))
		if got := records(NewReader(iotest.OneByteReader(strings.NewReader("    "+text)), 20)); got != whole {
			t.Errorf("byte by byte %q, whole %q", got, whole)
		}
		var compact bytes.Buffer
		if json.Compact(&compact, []byte(text)) != nil || text[0] != '{' {
			return
		}
		for i, form := range []string{text, "[" + text + "]"} {
			var pretty bytes.Buffer
			_ = json.Indent(&pretty, []byte(form), "", " ")
			if got := records(NewReader(&pretty, pretty.Len())); got != fmt.Sprintf("%d:%s", i+1, &compact) {
				t.Errorf("%s: got %s", form, got)
			}
		}
	})
}
