package digest_test

import (
	"testing"

	"github.com/sluice-relay/sluice/codec/digest"
)

func TestRoundedNumber(t *testing.T) {
	f := func(want string, numbers ...string) {
		t.Helper()
		for _, number := range numbers {
			text := `{"text":"1234567890123456789","list":[1,{"n":` + number + `}]}`
			if got := digest.RoundedNumber([]byte(text)); got != map[string]string{"rounded": number}[want] {
				t.Errorf("%s: got %q, want it %s", number, got, want)
			}
		}
	}
	f("exact", "0", "-0.0", "0e999", "0.1", "8.50", "100", "1E3", "-1.5e-7", "9007199254740992", "1234567890123456800", "0.30000000000000004", "1e308", "5e-324")
	f("rounded", "9007199254740993", "-1234567890123456789", "0.10000000000000001", "1e309", "1e-400", "4e-324", "1.00000000000000000001")
}
