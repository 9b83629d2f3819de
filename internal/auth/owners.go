package auth

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"strings"

	"github.com/sluice-relay/sluice/internal/auth/signed"
)

// AdapterSuffix ends the name of the grant with which a person's agents publish.
const AdapterSuffix = "/adapter"

// maxAnswersFor bounds a grant's patterns, which each snapshot of a watch repeats.
const maxAnswersFor = 256

// HasOwners reports whether a fleet's sessions have owners (R1710).
func (c *Access) HasOwners(fleet string) bool {
	owners := cmp.Or(c.Fleets[fleet].owners, c.FleetDefaults.owners)
	return owners != nil && *owners
}

// HasOwners reports whether the loaded access file gives a fleet's sessions owners.
func (a *Auth) HasOwners(fleet string) bool { return a.access().HasOwners(fleet) }

// Person returns NAME for the grants NAME and NAME/adapter, and "" for a grant of all fleets or a workload.
func (g *Grant) Person() string {
	if g.AllFleets || g.Workload {
		return ""
	}
	return strings.TrimSuffix(g.Name, AdapterSuffix)
}

// OwnerOfNew returns the owner of a session that g is the first to publish, or "" (R1711).
func (g *Grant) OwnerOfNew() string {
	if !strings.HasSuffix(g.Name, AdapterSuffix) {
		return ""
	}
	return g.Person()
}

// ActsAs reports whether g may publish into and claim the sessions of owner, which is ""
// for a session without one (R1713).
func (g *Grant) ActsAs(owner string) bool {
	return owner == "" || g.IsPlain() || g.Person() == owner
}

// MayAnswer reports whether g, given the right to control, may send any command to
// the sessions of owner (R1714).
func (g *Grant) MayAnswer(owner string) bool {
	return g.ActsAs(owner) || signed.Covers(g.AnswersFor, owner)
}

// Holder returns what stands for g as the holder of an exclusive session (R2520). It is the
// same on every node, and for every token of a listed name or of an issuer's subject.
func (g *Grant) Holder() string {
	if g.IsPlain() {
		return "plain"
	}
	return g.holderID
}

// Asker returns what stands for g as the asker of a kept question (R5012). It is Holder, except
// that an issuer's tokens without a subject are one asker, so a renewed one finds its questions.
func (g *Grant) Asker() string {
	if t := g.token; t != nil && t.Sub == "" && t.Subject == "" {
		return holderOf("issuer", t.Issuer)
	}
	return g.Holder()
}

// holderOf returns a digest, because a subject may be kilobytes long. The result is stored.
func holderOf(names ...string) string {
	sum := sha256.Sum256(fmt.Appendf(nil, "%x", names))
	return hex.EncodeToString(sum[:16])
}

// ActsAsHolder reports whether g may publish into and claim the sessions of holder, which
// is "" for a session that is not exclusive (R2521).
func (g *Grant) ActsAsHolder(holder string) bool {
	return holder == "" || g.IsPlain() || g.holderID == holder
}

func checkAnswersFor(patterns []string) error {
	if len(patterns) > maxAnswersFor {
		return fmt.Errorf("more than %d entries (fixed limit)", maxAnswersFor)
	}
	for n, entry := range patterns {
		if len(entry) > maxNameBytes || (entry != "*" && !signed.IsPattern(entry)) {
			return fmt.Errorf(`entry %d must be a name, a prefix that ends in ":*" or "/*", or "*" for all`, n+1)
		}
	}
	return nil
}
