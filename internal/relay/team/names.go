package team

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/cases"
	"golang.org/x/text/unicode/norm"

	"github.com/sluice-relay/sluice/internal/auth"
)

const (
	// adapterSuffix ends the name of an adapter's grant. No person's name has a slash.
	adapterSuffix = "/adapter"
	maxNameRunes  = 60
	// maxListedNames bounds the names in a message.
	maxListedNames = 20
)

// validName reports whether a person may be invited under a name.
func validName(name string) bool {
	for i, r := range name {
		inner := unicode.IsMark(r) || strings.ContainsRune("._@+-", r)
		if !unicode.IsLetter(r) && !unicode.IsNumber(r) && (i == 0 || !inner) {
			return false
		}
	}
	return name != "" && utf8.RuneCountInString(name) <= maxNameRunes
}

// personOf returns the name of the person whom a grant belongs to.
func personOf(g *auth.Grant) string { return strings.TrimSuffix(g.Name, adapterSuffix) }

// fold maps names that differ only in case, Unicode form or invisible characters to
// the same text, much as NFKC_Casefold does (Unicode Standard, section 3.13).
func fold(name string) string {
	visible := strings.Map(func(r rune) rune {
		if unicode.In(r, unicode.Cf, unicode.Variation_Selector, unicode.Other_Default_Ignorable_Code_Point) {
			return -1
		}
		return r
	}, name)
	return norm.NFKC.String(cases.Fold().String(norm.NFKD.String(visible)))
}

// lookAlikes lists the other spellings of a name that have access, each with its
// fleet (R1523). It returns "" if there are none.
func lookAlikes(grants []*auth.Grant, name string) string {
	folded, found := fold(name), map[string]bool{}
	for _, g := range grants {
		if other := personOf(g); other != name && fold(other) == folded {
			found[fmt.Sprintf("%s (%s)", spell(other), g.ListedFleet())] = true
		}
	}
	return list(found)
}

// otherForms returns the names that equal name only under NFC, and have access to a
// fleet, or to any if fleet is "". They cannot be told apart on a screen, and a keyboard
// types only one of them, so each is listed as a shell word (R3051). It returns "" if
// there are none.
func otherForms(grants []*auth.Grant, name, fleet string) string {
	composed := norm.NFC.String(name)
	found := map[string]bool{}
	for _, g := range grants {
		expired := !g.Expires.IsZero() && !g.Expires.After(time.Now())
		if expired || (fleet != "" && g.ListedFleet() != fleet) {
			continue
		}
		if other := personOf(g); other != name && norm.NFC.String(other) == composed {
			found[shellWord(other)] = true
		}
	}
	return list(found)
}

// shellWord returns ASCII text that a POSIX shell expands to name, in any locale.
func shellWord(name string) string {
	var format []byte
	for _, b := range []byte(name) {
		if b < utf8.RuneSelf && unicode.In(rune(b), unicode.Letter, unicode.Digit) {
			format = append(format, b)
		} else {
			format = fmt.Appendf(format, `\%03o`, b)
		}
	}
	return fmt.Sprintf(`"$(printf '%s')"`, format)
}

// spell quotes a name, and adds its code points where they cannot be seen.
func spell(name string) string {
	quoted, ascii := strconv.Quote(name), strconv.QuoteToASCII(name)
	if quoted == ascii {
		return quoted
	}
	return quoted + " = " + ascii
}

// list joins the first names of a set.
func list(set map[string]bool) string {
	names := slices.Sorted(maps.Keys(set))
	if more := len(names) - maxListedNames; more > 0 {
		names = append(names[:maxListedNames], fmt.Sprintf("and %d more", more))
	}
	return strings.Join(names, ", ")
}
