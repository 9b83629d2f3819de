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
func Covers(patterns []string, sub string) bool { return Covering(patterns, sub) != "" }

// Covering returns the first of the patterns that [Covers] sub, or "".
func Covering(patterns []string, sub string) string {
	for _, entry := range patterns {
		prefix, open := strings.CutSuffix(entry, "*")
		if entry == sub || (open && strings.HasPrefix(sub, prefix)) {
			return entry
		}
	}
	return ""
}

func (s subjects) overlaps(other subjects) bool {
	return slices.ContainsFunc(s, other.covers) || slices.ContainsFunc(other, s.covers)
}

// tableFor returns the index of the table that judges a subject, or -1. A pattern of
// namespaces gets only what no table lists (R3525).
func tableFor(tables []*Issuer, sub string) int {
	if n := slices.IndexFunc(tables, func(i *Issuer) bool { return i.lists(sub) }); n >= 0 {
		return n
	}
	namespace := namespaceOf(sub)
	return slices.IndexFunc(tables, func(i *Issuer) bool { return i.namespaces.matches(namespace) })
}

// lists reports whether sub belongs to this table, whatever the issuer's other tables say.
func (i *Issuer) lists(sub string) bool {
	if i.spec.Namespaces != nil {
		return i.namespaces.listed[namespaceOf(sub)]
	}
	return i.spec.Subjects == nil || i.listed.covers(sub)
}

// CheckAgainst returns an error if a token could belong both to i and to one of
// the earlier tables (R902). The error starts with the key at fault.
func (i *Issuer) CheckAgainst(earlier []*Issuer) error {
	key := "subjects"
	if i.spec.Namespaces != nil {
		key = "namespaces"
	}
	count := len(i.listed) + len(i.namespaces.patterns)
	for n, other := range earlier {
		if other.Name() != i.Name() {
			continue
		}
		if !i.spec.isForWorkloads() || !other.spec.isForWorkloads() {
			return errors.New("issuer: another [[issuer]] has this name, so both need subjects or namespaces; to trust several keys of one issuer, put them in one key file")
		}
		count += len(other.listed) + len(other.namespaces.patterns)
		if count > maxSubjects {
			break
		}
		if i.listed.overlaps(other.listed) || subjects(i.namespaces.patterns).overlaps(other.namespaces.patterns) {
			return fmt.Errorf("%s overlap with those of [[issuer]] number %d; a subject can have only one grant", key, n+1)
		}
	}
	if count > maxSubjects {
		return fmt.Errorf("%s: more than %d for one issuer (fixed limit)", key, maxSubjects)
	}
	return nil
}
