package redact

import (
	"slices"
	"strings"
)

const (
	// variable leaves out $name in lower case, which may be a password.
	variable = `(?:\$[A-Z_][A-Z0-9_]*|\$[Ee]nv:[A-Z_][A-Z0-9_]*|\$[1-9]|\$\{\w+(?::?-(?:\$[A-Z_]+)?|:?\?[\w ]*)?\}|\$\{\{ *[\w.]+ *\}\})`
	// wildcard is a regular expression without a letter or digit of its own.
	wildcard = `(?:\.[*+]|\\s|\[\^.\])(?:\\[a-z]|[^\pL\pN])*`
	// anyScheme may precede the value of an authorization header.
	anyScheme = `(?:(?i:bearer|basic|token) +)?`
)

var (
	// reference is a list of variables, a path, a switch, a wildcard, or the cmdlet
	// whose argument is the secret.
	reference = lazy(`^` + anyScheme + `(?:` + variable + `(?:[ :]` + variable + `)+|` +
		`(?:` + variable + `|~|\.\.?)(?:/[\w./@-]*)?|/(?:[a-z]{2,12}|Users)/[\w./@-]*|/[a-z]*|` +
		`(?i:true|false|null|none|yes|no|on|off|0|1)|` + wildcard + `|\(?` + toSecureString + `|)$`)

	substitution = lazy(`^` + anyScheme + `\$\(([^()]*)\)$`)
	// fetches is a command that reads, generates or filters a secret, and does
	// not take one as an operand.
	fetches = lazy(`^ *(?:(?:<|cat|head|tail|cut|tr|tee|grep|dd|base64|xxd|md5sum|sha\d+sum|getent|printenv|pwgen|uuidgen|` +
		`openssl (?:rand|dgst)|gh auth token|gcloud auth print-\S+|gcloud secrets versions access|az account get-access-token|` +
		`aws \S+ get-\S+|kubectl (?:-n \S+ )?(?:get|create token)|vault read|vault kv get|op read|pass show|security find-\S+|` +
		`sluice token print)` +
		"(?: [^;&`\\n]*)?|<[^;&`\\s]+|" +
		`echo (?:-n )?"?` + variable + `"?|jq (?:-\w+ )*["']?\.[\w.\[\]]*["']?(?: [\w./~-]+)?|awk '\{ *print \$\d *\}') *$`)
)

// isLiteral reports whether a value in a secret's place may be the secret, and
// does not only say where it comes from.
func isLiteral(value string) bool {
	inner := unquote(value)
	if strings.HasPrefix(value, "'$") && !strings.HasPrefix(inner, "${") {
		return true
	}
	return !reference().MatchString(inner) && !isFetched(inner)
}

// isFetched reports whether a value is a command substitution that cannot spell
// out its result, as $(echo SECRET) does.
func isFetched(value string) bool {
	m := substitution().FindStringSubmatch(value)
	return m != nil && !strings.Contains(m[1], "<<") &&
		!slices.ContainsFunc(strings.Split(m[1], "|"), func(stage string) bool { return !fetches().MatchString(stage) })
}

var (
	lowerVariable = lazy(`^"?` + anyScheme + `\$(\w+)"?$`)
	// definition names a variable: in an assignment, a loop, a read or a flag.
	definition = lazy(`(?:^|[\s;(&|])(?:(\w+)=|(?:for|read(?: +-\w+)*) +(\w+)|--?(\w+))`)
)

// withoutVariables deletes the matches that are surely variables, because the
// text defines them or they have a plain name such as $token.
func withoutVariables(found []match, s string) []match {
	var defined []string
	return slices.DeleteFunc(found, func(m match) bool {
		v := lowerVariable().FindStringSubmatch(s[m.start:m.end])
		if v == nil {
			return false
		}
		if defined == nil {
			defined = slices.Concat(secretEndings, secretWords, secretVariables)
			for _, d := range definition().FindAllStringSubmatch(s, -1) {
				defined = append(defined, d[1]+d[2]+d[3])
			}
		}
		return slices.Contains(defined, v[1])
	})
}

// expansionEnd returns the end of the $(…) or ${…} at i, or i if there is none
// that ends on its line.
func expansionEnd(s string, i int) int {
	if !strings.HasPrefix(s[i:], "$(") && !strings.HasPrefix(s[i:], "${") {
		return i
	}
	depth := 0
	for j := i + 1; j < min(len(s), i+lookaheadBytes) && s[j] != '\n'; j++ {
		switch s[j] {
		case '(', '{':
			depth++
		case ')', '}':
			depth--
		}
		if depth == 0 {
			return j + 1
		}
	}
	return i
}
