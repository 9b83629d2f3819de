package bulkjson

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math"
	"testing"
)

// Amounts is embedded in a sample.
type Amounts struct {
	Count int64              `json:"count"`
	Cost  map[string]float64 `json:"cost"`
}

// sample has each kind of field that the callers' types have.
type sample struct {
	Text     string  `json:"text"`
	Optional string  `json:"optional,omitempty"`
	Pointer  *string `json:"pointer,omitempty"`
	Absent   *string `json:"absent,omitempty"`
	Amounts
	Bound  float64   `json:"bound,omitempty"`
	Total  int       `json:"total,omitempty"`
	Flag   bool      `json:"flag,omitempty"`
	Values []float64 `json:"values"`
	Names  []string  `json:"names,omitempty"`
	Nil    []string  `json:"nil"`
	Cells  []any     `json:"cells"`
}

func FuzzMarshal(f *testing.F) {
	for _, text := range []string{"", "<a>&", "\u2028\u2029\ufffd", "\xff", "a\xe2\x80", "\xed\xa0\x80", `\u0008`, "é😀"} {
		f.Add(text, "USD", 0.1, int64(math.MinInt64))
	}
	for c := range rune(128) {
		f.Add(string(c), "a", 1.0, int64(c))
	}
	for _, number := range []float64{0, -0.5, 1e20, 1e21, 1e-6, 1e-7, 5e-324, math.MaxFloat64, math.NaN(), math.Inf(1)} {
		f.Add("a", "<", number, int64(math.MaxInt64))
	}
	f.Fuzz(func(t *testing.T, text, key string, number float64, count int64) {
		if number == 0 {
			number = 0 // not -0
		}
		v := sample{
			Text:     text,
			Optional: key,
			Pointer:  &text,
			Amounts:  Amounts{count, map[string]float64{text: number, key: 1, "EUR": float64(count) / 1e9}},
			Bound:    number,
			Total:    int(count),
			Flag:     count > 0,
			Values:   []float64{number, math.Float64frombits(uint64(count) >> 2)},
			Names:    []string{},
			Cells:    []any{text, number, count, uint64(count), nil},
		}
		got, err := Marshal(v)
		want, wantErr := json.Marshal(v)
		if !bytes.Equal(got, want) || fmt.Sprint(err) != fmt.Sprint(wantErr) {
			t.Errorf("\n got %s, %v\nwant %s, %v", got, err, want, wantErr)
		}
	})
}
