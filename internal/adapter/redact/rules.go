package redact

import (
	"regexp"
	"slices"
	"strings"
	"sync"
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
	hints   []string              // every match contains one of these, ignoring case
	pattern func() *regexp.Regexp // group 1 is replaced, if it took part
	accept  func(string) bool     // if set, it must accept group 1
}

func newRule(c class, hints, pattern string) rule {
	return rule{class: c, hints: strings.Fields(hints), pattern: lazy(pattern)}
}

func (r rule) only(accept func(string) bool) rule {
	r.accept = accept
	return r
}

// lazy compiles a pattern at its first use, because every hook starts the
// program and few of those starts redact anything.
func lazy(pattern string) func() *regexp.Regexp {
	return sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(pattern) })
}

// find appends the matches in s. The hints spare most texts the pattern.
func (r rule) find(found []match, s, lower string) []match {
	if !slices.ContainsFunc(r.hints, func(hint string) bool { return strings.Contains(lower, hint) }) {
		return found
	}
	for _, m := range r.pattern().FindAllStringSubmatchIndex(s, -1) {
		if m[2] >= 0 && (r.accept == nil || r.accept(s[m[2]:m[3]])) {
			found = append(found, match{m[2], m[3], r.class})
		}
	}
	return found
}

const (
	quoted = `"(?:[^"\\\n]|\\.)*"|\\"[^"\n]*"|'[^'\n]*'`
	// expansion may have spaces inside a word.
	expansion = `\$\([^()\n]*\)|\$\{\{[\w. ]*\}\}`
	// argument is a quoted string or a plain word.
	argument = `(` + quoted + `|(?:` + expansion + `|[^\s"';|&])+)`
	// credential is the word in a header. It leaves the backslash of an escaped quote.
	credential = `(?:` + expansion + `|\\*[^\s"'\\])+`
	// wordStart also accepts an escaped line break or tab in embedded JSON.
	wordStart = `(?:\b|\\[nrt])`
	// readsSecret is a command that takes a secret from its standard input.
	readsSecret = `(?:--(?:password-stdin|with-token|with-api-key|passphrase-fd)|sudo +-[a-zA-Z]*S|chpasswd|passwd|kinit|secrets? +(?:set|put|create))\b`

	// closers completes a JWT, URL password or quoted value that continues
	// past the searched prefix of a text, so that it still matches (REDACT-4).
	closers = `x.x.x@"'`
)

// placeRules find secrets by their place in headers, connection strings,
// statements and pipelines.
var placeRules = []rule{
	// In lower case, "bearer" before a short word is prose.
	newRule(secret, "bearer", `(Bearer\s+`+credential+`|(?i:bearer)\s+[\w.~+/=-]{8,})`).only(isLiteral),
	newRule(secret, "authorization", `(?i)authorization[\\"']*\s*[=:][\s\\"']*(?:(?:yes|no|true|false)\s|((?:[a-z-]+ +)?`+credential+`))`).only(isLiteral),
	newRule(secret, "cookie:", `(?i)cookie: *([^\s=]+=(?:"[^\s"]+"|[^\s'"])*(?: [^\s=]+=(?:"[^\s"]+"|[^\s'"])*)*)`),

	newRule(secret, "://", `://[^\s/:"]*:([^\s/"]+)@`).only(isLiteral),
	// A password with a slash in it, unlike a port with a path after it.
	newRule(secret, "://", `://[\w.-]+:(\d*[^\s\d/@":$][^\s/@":]*/[^\s@":]*)@`),
	newRule(secret, "://", `://([\w-]{16,}):?(?:x-oauth-basic)?@`).only(looksRandom),
	newRule(secret, "@tcp( @unix(", `\w:([^\s:"']+)@(?:tcp|unix)\(`).only(isLiteral),
	newRule(secret, "jdbc:oracle", `jdbc:oracle:\w+:\w+/([^\s@]+)@`).only(isLiteral),

	newRule(secret, "identified", `(?i)\b(?:is|are|be) identified|\bidentified +(?:with +\w+ +)?by +(?:password +)?`+argument).only(isLiteral),
	newRule(secret, "password", `(?i)(?:\s|=)password(?: +|\()(\\?'[^'\n]*')`).only(isLiteral),
	newRule(secret, "password", `\blogin\s+\S+\s+password\s+`+argument).only(isLiteral), // .netrc
	newRule(secret, "requirepass masterauth", `\b(?:requirepass|masterauth) +`+argument).only(isLiteral),
	newRule(secret, "</", `(?i)<[\w:-]*(?:password|passphrase|secret|token|api_?key)>([^<]+)</`).only(isLiteral),
	newRule(secret, "--from-literal", `--from-literal[= ]["']?[\w.-]+=(`+quoted+`|[^\s"']+)`).only(isLiteral),
	newRule(secret, "_user change_password", `rabbitmqctl +(?:add_user|change_password|authenticate_user) +\S+ +`+argument).only(isLiteral),
	newRule(secret, "htpasswd", `htpasswd +-[a-zA-Z]*b[a-zA-Z]* +(?:[^\s;|&<>]+ +){1,4}(`+quoted+`|[^\s"';|&<>]+)`).only(isLiteral),
	newRule(secret, "wpa_passphrase", `wpa_passphrase +(?:`+quoted+`|\S+) +`+argument).only(isLiteral),
	newRule(secret, "vault login", `vault login +([^\s"';|&=-][^\s"';|&=]*)(?:\s|$)`).only(isLiteral),
	newRule(secret, "echo printf", `\b(?:echo|printf) +(?:-\w+ +|["']?%s(?:\\n)?["']? +)?`+argument+` *\|(?:[^|;&\n]*? )?`+readsSecret).only(isLiteral),
	newRule(secret, "<<<", readsSecret+`[^|;&\n<]*<<< *`+argument).only(isLiteral),
}
