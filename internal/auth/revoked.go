package auth

import (
	"errors"
	"strings"
	"time"

	"github.com/sluice-relay/sluice/internal/auth/signed"
)

// revokedKey is the key of an issuer, a fleet or a subject that revokes the
// signed tokens with an earlier iat.
const revokedKey = "revoked_before"

// subjectKey is the table of an issuer or of a fleet that has a revokedKey for single subjects.
const subjectKey = "subject"

// readFleetRevocations returns what the tables under [fleet] revoke (R4791, R4792), with the erasures.
func readFleetRevocations(fleets table, erased map[string]time.Time) signed.FleetRevocations {
	r := signed.FleetRevocations{Erased: erased, RevokedBefore: map[string]time.Time{}, Subjects: map[string]map[string]time.Time{}}
	for _, name := range fleets.keys() {
		own := fleets.table(name)
		r.RevokedBefore[name] = own.time(revokedKey)
		r.Subjects[name] = readRevokedSubjects(own.table(subjectKey))
	}
	return r
}

// readRevokedSubjects returns the times of the tables under a subjectKey (R4792).
func readRevokedSubjects(subjects table) map[string]time.Time {
	revoked := map[string]time.Time{}
	for _, sub := range subjects.keys() {
		own, _ := subjects.values[sub].(map[string]any)
		if len(own) != 1 || own[revokedKey] == nil {
			subjects.failAt(sub, errors.New(`subject: each entry must be subject."NAME".revoked_before = TIME, with the name in quotes`))
		} else if sub == "" || strings.Contains(sub, "*") {
			subjects.failAt(sub, errors.New("subject: the name must be an exact subject, not empty or a pattern"))
		} else {
			revoked[sub] = subjects.table(sub).time(revokedKey)
		}
	}
	return revoked
}
