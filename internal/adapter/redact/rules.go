package redact

import (
	"regexp"
	"slices"
	"strings"
)

// class is what a rule finds. Where matches overlap, the lowest class wins.
type class uint8

const (
	secret class = iota
	home
	pii
)

var replacements = [...]string{secret: "[REDACTED:secret]", home: "~", pii: "[REDACTED:pii]"}

// rule finds one kind of sensitive text.
type rule struct {
	class   class
	hints   []string       // every match contains one of these, ignoring case
	pattern *regexp.Regexp // group 1 is replaced
}

func newRule(c class, hints, pattern string) rule {
	return rule{c, strings.Fields(hints), regexp.MustCompile(pattern)}
}

// mayMatch is a cheap test that spares most texts the regular expression.
func (r rule) mayMatch(lower string) bool {
	return slices.ContainsFunc(r.hints, func(hint string) bool { return strings.Contains(lower, hint) })
}

const (
	credentialHints = "pass secret key token credential"
	credentialName  = `(?:pass(?:word|wd|phrase)|secret|(?:api|access|private|secret)[_-]?key|token|credentials?)`
	// These further names mark a credential only as the key of an object.
	credentialKeyHints = credentialHints + " authorization cookie"
	credentialKeyName  = `(?:` + credentialName + `|secrets|passwords|authorization|cookie)`

	assignment = `\s*[=:][=>]*\s*`
	quoted     = `"(?:[^"\\\n]|\\.)*"|\\"[^"\n]*"|'[^'\n]*'`
	// credentialValue is a quoted string, which may contain spaces, or a word.
	credentialValue = `((?:` + quoted + `|\S)\S*)`
	// wordStart also accepts an escaped line break or tab in embedded JSON.
	wordStart = `(?:\b|\\[nrt])`

	// closers completes a JWT, URL password or quoted value that continues
	// past the searched prefix of a text, so that it still matches (REDACT-4).
	closers = `x.x.x@"'`
)

var (
	credentialKey  = newRule(secret, credentialKeyHints, `(?i)(`+credentialKeyName+`)$`)
	credentialFlag = regexp.MustCompile(`(?i)^--?[\w-]*` + credentialName + `$`)
)

var secretRules = []rule{
	newRule(secret, "-----begin", `(?s)(-----BEGIN [A-Z0-9 ]+-----.*?(?:-----END [A-Z0-9 ]+-----|$))`),
	newRule(secret, "akia asia", `(A[KS]IA[0-9A-Z]{16})`),
	// In lower case, "bearer" before a short word is prose.
	newRule(secret, "bearer", `(Bearer\s+[^\s"']+|(?i:bearer)\s+[\w.~+/=-]{8,})`),
	newRule(secret, "authorization", `(?i)authorization[\\"']*\s*[=:][\s\\"']*((?:[a-z]+ +)?[^\s"']+)`),
	newRule(secret, "cookie:", `(?i)cookie: *([^\s=]+=[^\s']*(?: [^\s=]+=[^\s']*)*)`),
	// The repetition covers nested keys, as in YAML's "secret:\n  token: x".
	newRule(secret, credentialHints, `(?i)`+credentialName+assignment+`((?:\S*`+credentialName+assignment+`)*`+credentialValue+`)`),
	newRule(secret, credentialHints, `--(?i)[\w-]*`+credentialName+` +`+credentialValue),
	// A flag and its value in a list of arguments.
	newRule(secret, credentialHints, `["']-(?i)[\w-]*`+credentialName+`\\?["']\s*,\s*(`+quoted+`)`),
	// After a quoted key, the rest of a compact JSON text stays readable.
	newRule(secret, credentialKeyHints, `(?i)`+credentialKeyName+`[\\"'\]]+`+assignment+`(`+quoted+`|\{[^}]*\}?|\[[^\]]*\]?|\S+)`),
	newRule(secret, "eyj", `(eyJ[\w-]*(?:\.[\w-]*){2,})`),
	newRule(secret, "://", `://[^\s/:]*:([^\s/]+)@`),
	newRule(secret, "curl", `\s(?:-u|--user)[ =]?[^\s:]+:(\S+)`),
	newRule(secret, "hooks.slack.com", `hooks\.slack\.com/([\w/]+)`),
	newRule(secret, "ghp_ gho_ ghu_ ghs_ ghr_ github_pat_ glpat- xox aiza",
		`((?:gh[pousr]_|github_pat_|glpat-|xox[a-z]-|AIza)[\w-]{10,})`),
	newRule(secret, "sk- k_live_ k_test_ npm_ hf_",
		wordStart+`((?:sk-|[sr]k_(?:live|test)_)[\w-]{16,}|(?:npm|hf)_[A-Za-z0-9]{30,})`),
}

var homeRule = newRule(home, "/home/ users",
	`(?:^|[^\w.]|\\[nrt])((?:/home/|/Users/|(?i:[a-z]:[\\/]+users[\\/]+))[\pL\pN_.@-]+)`)

var piiRules = []rule{
	newRule(pii, "@", `([\pL\pN_.%+-]+@[\pL\pN.-]+\.\pL{2,})`),
	// A phone number needs a prefix or the usual grouping, which dates,
	// versions, IP addresses and timestamps do not have.
	newRule(pii, "+", `(\+\d(?:[ ().-]{0,2}\d){7,14})`),
	newRule(pii, "0 1 2 3 4 5 6 7 8 9",
		`((?:\(\d{2,4}\) ?\d{3,4}[ .-]?\d{4}|\b\d{3}[ .-]\d{3}[ .-]\d{4}|\b0[1-9]\d{1,3}[ /]\d{3,4} ?\d{3,4})\b)`),
}
