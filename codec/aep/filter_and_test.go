package aep

import "testing"

func TestFilterAnd(t *testing.T) {
	parse := func(text string) *Filter {
		f, err := ParseFilter([]byte(text))
		if err != nil {
			t.Fatalf("%s: %v", text, err)
		}
		return f
	}
	f := func(a, b, want string) {
		t.Helper()
		x, y := parse(a), parse(b)
		for _, got := range []*Filter{x.And(y), y.And(x)} {
			if got.Canonical() != parse(want).Canonical() || len(got.Sessions()) != len(parse(want).Sessions()) {
				t.Errorf("%s and %s = %s with sessions %q, want %s", a, b, got.Canonical(), got.Sessions(), want)
			}
		}
	}
	f(`{}`, `{"agent":"a"}`, `{"agent":"a"}`)
	f(`{"session":"s","x":1}`, `{"agent":"a","y":1}`, `{"agent":"a","session":"s","x":1,"y":1}`)
	f(`{"session":["a","b"]}`, `{"session":["c","b"]}`, `{"session":"b"}`)
	f(`{"agent":"a"}`, `{"agent":"b"}`, `{"agent":""}`)
	f(`{"type":["run.*","x.a.*","tool.failed"]}`, `{"type":["run.started","x.a.b.*","session.*"]}`, `{"type":["run.started","x.a.b.*"]}`)
	f(`{"severity":["info","error"]}`, `{"severity":["debug","error"]}`, `{"severity":"error"}`)
	f(`{"x":[1,2,"1",true,false,1e30,1e31]}`, `{"x":[2,"2",true,1e30]}`, `{"x":[2,true,1e30]}`)

	// An extension, unlike a core attribute, can be the empty string.
	none := parse(`{"x":1}`).And(parse(`{"x":2}`))
	if none.Canonical() == parse(`{"x":""}`).Canonical() || len(none.Candidates()[0]) != 0 {
		t.Errorf("disjoint extensions give %s, which can match", none.Canonical())
	}
}
