package redact

import "strings"

// findAssignments appends the values that follow a secret's name and "=" or
// ":", in a shell, a header, a URL, a connection string, JSON, YAML or code.
func findAssignments(found []match, s string) []match {
	hidden := 0  // where the last value ends
	changed := 0 // how far new values have been searched for
	for i := 0; i < len(s); i++ {
		if s[i] != '=' && s[i] != ':' {
			continue
		}
		a := readAssignment(s, i)
		i = a.value - 1
		level := a.secrecy(s)
		// Inside a hidden value, only a quote can start one that ends later.
		if level == never || (a.value < hidden && quotedEnd(s, a.value) <= hidden) {
			continue
		}
		m, ok := a.find(s, level)
		if ok {
			found, hidden = append(found, m), max(hidden, m.end)
		}
		if m.end > changed {
			found, changed = findNewValues(found, s, m.end, level, a.stops(s))
		}
	}
	return found
}

// assignment is a name and what joins it to its value.
type assignment struct {
	name   string
	start  int  // where the name starts
	before byte // what precedes the name
	quoted bool // whether the name is in quotes
	sign   string
	gap    int // where the sign ends
	value  int // where the value starts
}

func readAssignment(s string, sign int) assignment {
	const maxGapBytes = 64
	gap := max(0, sign-maxGapBytes)
	closed := gap + len(strings.TrimRight(s[gap:sign], " \t\r\n?+"))
	end := gap + len(strings.TrimRight(s[gap:closed], `\"']`))
	start := end
	for start > 0 && end-start < maxNameBytes && isNameByte(s[start-1]) {
		start--
	}
	signEnd := span(s, sign+1, oneOf("=>"))
	a := assignment{name: s[start:end], start: start, quoted: end < closed, sign: s[sign:signEnd], gap: signEnd, value: span(s, signEnd, isSpace)}
	if start > 0 {
		a.before = s[start-1]
	}
	if a.before == '\\' && a.name != "" && oneOf("nrt")(a.name[0]) && secrecyOf(a.name) != always {
		a.name = a.name[1:] // an escaped line break
	}
	return a
}

func (a assignment) secrecy(s string) secrecy {
	switch tight := a.sign == ":" && !a.quoted && s[a.value-1] == ':'; {
	case a.value == len(s), a.name == "PWD" && a.before != ';', a.name == "PASS" && a.sign == ":":
		return never
	case tight && (a.before == '/' || a.before == ':' || oneOf("/:")(s[a.value])): // a path, a URL or an ARN
		return never
	case a.quoted && isCredential(a.name):
		return always
	}
	return secrecyOf(a.name)
}

var (
	// nestedKey follows a key of YAML that has no value of its own.
	nestedKey = lazy(`^ *\r?\n\s*[\w.-]+:\s`)
	// noDefault follows "${NAME:" in a test, or in a part of the variable.
	noDefault = lazy(`^(?:[?+]|\d*:\d+\}| -\d+\})`)
	// replaced is what sed's s/NAME=.*/NAME=VALUE/ has between its names.
	replaced = lazy(`^\.\*\$?[/|#]`)
)

// isEmpty reports whether what follows the sign is not the name's value.
func (a assignment) isEmpty(s string) bool {
	before, after := s[:a.start], s[a.gap:min(len(s), a.value+maxNameBytes)]
	switch {
	case a.sign == ":" && nestedKey().MatchString(after):
		return true
	case a.sign == ":" && strings.HasSuffix(before, "${"):
		return noDefault().MatchString(after)
	case strings.HasSuffix(before, `"^`) && strings.HasPrefix(after, `" `),
		strings.HasSuffix(before, `'^`) && strings.HasPrefix(after, `' `): // the end of a pattern
		return true
	}
	between := replaced().FindString(after)
	return between != "" && strings.HasPrefix(after[len(between):], a.name+a.sign)
}

// find returns the value, and reports whether it is to be hidden.
func (a assignment) find(s string, level secrecy) (match, bool) {
	if level == always {
		if end := longValueEnd(s, a.value); end > a.value {
			return match{a.value, end, secret}, true
		}
	}
	switch {
	case a.quoted && level == always && oneOf("{[")(s[a.value]):
		closer := s[a.value] + 2 // in ASCII, for both kinds of bracket
		return match{a.value, min(len(s), span(s, a.value, func(c byte) bool { return c != closer })+1), secret}, true
	case a.isEmpty(s), isPlaceholder(s[a.value:]):
		return match{}, false
	case a.isDefault(s) && s[a.value] == '-':
		a.value++
	}
	return findValue(s, a.value, level, a.stops(s))
}

// isDefault reports whether the value is a variable's default, as in ${NAME:-VALUE}.
func (a assignment) isDefault(s string) bool {
	return strings.HasSuffix(s[:a.start], "${") && !a.quoted
}

// stops returns the bytes, besides spaces, that end the value.
func (a assignment) stops(s string) string {
	switch {
	case a.isDefault(s):
		return "}"
	case a.quoted:
		return ",}"
	case a.before == '?' || a.before == '&':
		return "&"
	case a.before == ';':
		return ";"
	}
	return ""
}

var fileName = lazy(`\.[a-z]{2,4}$`)

// findValue returns the value that starts at i, if it is to be hidden.
func findValue(s string, i int, level secrecy, stops string) (match, bool) {
	if level == ifRandom {
		start := span(s, i, oneOf(`\"'`))
		end := span(s, span(s, start, func(c byte) bool { return isNameByte(c) || oneOf("+/~%")(c) }), oneOf("="))
		return match{start, end, secret}, looksRandom(s[start:end]) && isLiteral(s[start:end]) && !fileName().MatchString(s[start:end])
	}
	end := valueEnd(s, i, stops)
	return match{i, end, secret}, isLiteral(s[i:end])
}

// valueEnd returns the end of the word at i. Its start may be quoted, and it may
// have expansions. Punctuation at its end belongs to the text around it.
func valueEnd(s string, i int, stops string) int {
	start := quotedEnd(s, i)
	switch {
	case start > i && start < len(s) && oneOf(",]}")(s[start]):
		return start
	case strings.HasPrefix(s[i:], `"$(`): // it may have quotes of its own
		if end := expansionEnd(s, i+1); end >= start && strings.HasPrefix(s[end:], `"`) {
			start = end + 1
		}
	case strings.HasPrefix(s[i:], "$("):
		start = min(len(s), span(s, i, func(c byte) bool { return c != ')' && c != '\n' })+1)
		start = max(start, expansionEnd(s, i))
	}
	end := start
	for end < len(s) && !isSpace(s[end]) && !oneOf(stops)(s[end]) && !endsJSONString(s, end) {
		switch closed := expansionEnd(s, end); {
		case closed > end:
			start, end = closed, closed
		case strings.HasPrefix(s[end:], `\ `):
			end += 2
		default:
			end++
		}
	}
	return start + len(strings.TrimRight(s[start:end], `;,)&|\"'`))
}

// quotedEnd returns the end of the quoted string at i, or i if there is none.
// Only a string that follows "=" may have several lines.
func quotedEnd(s string, i int) int {
	open := i
	if strings.HasPrefix(s[i:], `\"`) || strings.HasPrefix(s[i:], `$'`) {
		open++
	}
	if open == len(s) || (s[open] != '"' && s[open] != '\'') {
		return i
	}
	for j := open + 1; j < len(s) && (s[j] != '\n' || (i > 0 && s[i-1] == '=')); j++ {
		if s[j] == s[open] {
			return j + 1
		}
		if s[j] == '\\' && s[i] == '"' {
			j++
		}
	}
	return i
}

func endsJSONString(s string, i int) bool {
	return s[i] == '"' && i+1 < len(s) && oneOf(",]}")(s[i+1])
}

func unquote(s string) string {
	for _, quote := range []string{`"`, `'`, `\"`} {
		if len(s) >= 2*len(quote) && strings.HasPrefix(s, quote) && strings.HasSuffix(s, quote) {
			return s[len(quote) : len(s)-len(quote)]
		}
	}
	return s
}

// namedValue is a name and a value in two members, as in Kubernetes' and AWS's
// lists of variables, or in two attributes of XML. A plan or a diff may mark the
// value's line.
var namedValue = lazy(`(?i)(?:name|key)[\\"']*\s*[=:][\s\\"']*([\w.-]+)[\s\\"',]+(?:[~+<>-][ \t]+"?)?(?:parameter|--)?value[\\"']*(?:\s*[=:]\s*| +)(` + quoted + `|[^\s"',}]+)`)

func findNamedValues(found []match, s, lower string) []match {
	if !strings.Contains(lower, "value") {
		return found
	}
	for _, m := range namedValue().FindAllStringSubmatchIndex(s, -1) {
		if secrecyOf(s[m[2]:m[3]]) != always || isPlaceholder(s[m[4]:]) {
			continue
		}
		if isLiteral(s[m[4]:m[5]]) {
			found = append(found, match{m[4], m[5], secret})
		}
		found = findNewNamedValues(found, s, m[5])
	}
	return found
}

var (
	secretManifest = lazy(`(?i)\bkind["']?:[ \t]*["']?secret\b`)
	manifestData   = lazy(`(?m)^[ \t]*(?:data|stringData):[ \t]*\n((?:[ \t]+.*\n?)+)`)
	manifestValue  = lazy(`(?m)^[ \t]+(?:[\w.-]+:[ \t]+)?(\S.*)`)
)

// findManifestData appends the values of a Kubernetes Secret.
func findManifestData(found []match, s, lower string) []match {
	if !strings.Contains(lower, "data:") || !secretManifest().MatchString(s) {
		return found
	}
	for _, block := range manifestData().FindAllStringSubmatchIndex(s, -1) {
		for _, m := range manifestValue().FindAllStringSubmatchIndex(s[block[2]:block[3]], -1) {
			found = append(found, match{block[2] + m[2], block[2] + m[3], secret})
		}
	}
	return found
}
