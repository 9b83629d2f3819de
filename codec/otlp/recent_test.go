package otlp

import "testing"

// R3020
func TestATrimmedMemoryKeepsItsLatestSpans(t *testing.T) {
	var m Memory
	idOf := func(i int) spanID { return spanID{span: [8]byte{byte(i)}} }
	for i := range 200 {
		m.mapped.put(idOf(i), place{named: "session", outcome: new(outcome)}, 150)
	}
	m.TrimTo(m.Bytes() / 2)
	for i := range 200 {
		if _, ok := m.place(idOf(i)); ok != (i >= 100) {
			t.Errorf("span %d is remembered: %t", i, ok)
		}
	}
	m.TrimTo(0)
	if m.Bytes() != 0 {
		t.Errorf("%d bytes are left", m.Bytes())
	}
}
