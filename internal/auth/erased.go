package auth

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/sluice-relay/sluice/internal/auth/signed"
)

// ErasedKey is the key of [fleet.NAME] that says when a fleet of that name was erased (R3900).
const ErasedKey = "erased"

// readErased returns the times of the tables under [fleet] that have ErasedKey.
func readErased(fleets table, issuers []*signed.Issuer, now time.Time) map[string]time.Time {
	skew := signed.LongestSkew(issuers)
	erased := map[string]time.Time{}
	for _, name := range fleets.keys() {
		t := fleets.table(name)
		at := t.time(ErasedKey)
		switch {
		case at.IsZero():
		case name == DefaultFleet:
			t.fail(ErasedKey, "%w", CheckErasable(name))
		case at.After(now.Add(skew)):
			// The fleet's new tokens would be refused until then, and no erasure could be that recent.
			t.fail(ErasedKey, "is more than %v (skew) in the future; use the time that sluice fleets erase printed, and check this machine's clock", skew)
		default:
			erased[name] = at
		}
	}
	return erased
}

// ErasedLines returns the lines of an access file which say that a fleet was erased at exactly this time.
func ErasedLines(fleet string, at time.Time) string {
	if strings.Contains(fleet, ".") { // TOML would read it as nested tables
		fleet = strconv.Quote(fleet)
	}
	return fmt.Sprintf("[fleet.%s]\n%s = %s\n", fleet, ErasedKey, at.UTC().Format(time.RFC3339Nano))
}

// ErasedNames returns, for each name that the access file marks as erased, the time that
// the file gives. The map is shared and immutable: a reload replaces it. It never blocks.
func (a *Auth) ErasedNames() map[string]time.Time { return a.access().erased }
