package synccrypt

import (
	"errors"
	"fmt"
	"strings"
	"testing"
)

// TestScratchIsBounded: memory that one large call needed does not stay.
func TestScratchIsBounded(t *testing.T) {
	s := new(scratch)
	var many strings.Builder
	for i := range 15_000 {
		fmt.Fprintf(&many, `"%d":0,`, 99_999-i)
	}
	p := Payload{SchemaVersion: 1, Table: "todo", ID: "1", HLC: someHLC, Row: []byte(`{` + many.String() + `"":0}`)}
	var err error
	if s.bytes, err = p.append(s.bytes, &s.canon); err != nil {
		t.Fatal(err)
	}
	if _, err := s.parse([]byte(`{"x":"` + strings.Repeat("x", MaxEnvelopeBytes) + `"}`)); !errors.Is(err, ErrEnvelope) {
		t.Fatal(err)
	}
	s.aad = make([]byte, 2*keepBytes)
	if cap(s.bytes) <= keepBytes || cap(s.text) <= keepBytes {
		t.Fatal("nothing was large")
	}
	s.put()
	if cap(s.bytes) > keepBytes || cap(s.text) > keepBytes || cap(s.aad) > keepBytes {
		t.Error("large memory stays")
	}
	if s.canon.Src != nil || s.canon.Out != nil {
		t.Error("it holds what was given (SYNCCRYPT-3)")
	}
	if names, _ := s.names.Kept(); names > 1024 {
		t.Errorf("room for %d names stays", names)
	}
}
