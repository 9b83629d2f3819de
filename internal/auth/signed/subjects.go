package signed

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// maxSubjects bounds the entries of all tables of one issuer. A token's subject
// is compared with each.
const maxSubjects = 4096

// subjects lists exact values of sub, and prefixes followed by "*" (R901).
type subjects []string

func (s subjects) validate() error {
	if len(s) == 0 {
		return errors.New("subjects is empty: list a subject, or remove the issuer")
	}
	for n, entry := range s {
		if !IsPattern(entry) {
			return fmt.Errorf(`subjects: entry %d must be an exact subject, or a prefix that ends in ":*" or "/*"`, n+1)
		}
	}
	return nil
}

// IsPattern reports whether entry is an exact name, or a prefix that ends in ":*" or "/*".
func IsPattern(entry string) bool {
	if strings.HasSuffix(entry, ":*") || strings.HasSuffix(entry, "/*") {
		entry = entry[:len(entry)-len(":*")]
	}
	return entry != "" && !strings.Contains(entry, "*")
}

func (s subjects) covers(sub string) bool { return Covers(s, sub) }

// Covers reports whether one of the patterns matches sub. Given another pattern, it
// reports whether one matches all that the other does.
func Covers(patterns []string, sub string) bool {
	return slices.ContainsFunc(patterns, func(entry string) bool {
		prefix, open := strings.CutSuffix(entry, "*")
		return entry == sub || (open && strings.HasPrefix(sub, prefix))
	})
}

// CheckAgainst returns an error if a token could belong both to i and to one of
// the earlier tables (R902). The error starts with the key at fault.
func (i *Issuer) CheckAgainst(earlier []*Issuer) error {
	own := subjects(i.spec.Subjects)
	count := len(own)
	for n, other := range earlier {
		if other.Name() != i.Name() {
			continue
		}
		theirs := subjects(other.spec.Subjects)
		if own == nil || theirs == nil {
			return errors.New("issuer: another [[issuer]] has this name, so both need subjects; to trust several keys of one issuer, put them in one key file")
		}
		count += len(theirs)
		if count > maxSubjects {
			break
		}
		if slices.ContainsFunc(own, theirs.covers) || slices.ContainsFunc(theirs, own.covers) {
			return fmt.Errorf("subjects overlap with those of [[issuer]] number %d; a subject can have only one grant", n+1)
		}
	}
	if count > maxSubjects {
		return fmt.Errorf("subjects: more than %d for one issuer (fixed limit)", maxSubjects)
	}
	return nil
}
