package aep

import (
	"encoding/json"
	"errors"
	"testing"
	"time"
)

// Covers R1020.
func TestParseDelay(t *testing.T) {
	f := func(want time.Duration, wantErr error, texts ...string) {
		t.Helper()
		for _, text := range texts {
			if got, err := ParseDelay(text); got != want || !errors.Is(err, wantErr) {
				t.Errorf("%q: %v, %v, want %v, %v", text, got, err, want, wantErr)
			}
		}
	}
	f(0, nil, "0", "0s", "999us")
	f(250*time.Millisecond, nil, "250ms", "0.25s", "250.9ms")
	f(MaxDelay, nil, "10s", "10000ms")
	f(MaxDelay, ErrDelayTooLong, "10001ms", "1m")
	f(0, ErrDelay, "", "250", "soon", "-1s", "+1s", "250 ms", "1e3", "true", "99999999999999999999s")
}

// A delay that the relay announces can be asked for again.
func FuzzParseDelay(f *testing.F) {
	for _, seed := range []string{"250ms", "1.5s", "250", "1h", "-0"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		d, _ := ParseDelay(text)
		told := struct{ Delay string }{"0"}
		if err := json.Unmarshal(Delay{d, text}.AppendTo(AppendSubscribed(nil, nil)), &told); err != nil {
			t.Fatal(err)
		}
		if again, err := ParseDelay(told.Delay); d < 0 || d%time.Millisecond != 0 || again != d || err != nil {
			t.Errorf("%q is %v, then %v, %v", text, d, again, err)
		}
	})
}
