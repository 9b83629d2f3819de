package redact

import (
	"slices"
	"strings"
)

var (
	anyHomeRule = newRule(home, "/home/ users",
		`(?:^|[^\w.]|\\[nrt])((?:/home/|/Users/|(?i:[a-z]:[\\/]+users[\\/]+))[\pL\pN_.@-]+)`)
	emailRule = newRule(pii, "@", `([\pL\pN_.%+-]+@[\pL\pN.-]+\.\pL{2,})`)
	// A phone number needs a prefix or the usual grouping, which dates,
	// versions, IP addresses and timestamps do not have.
	phoneRules = []rule{
		newRule(pii, "+", `(\+\d(?:[ ().-]{0,2}\d){7,14})`),
		newRule(pii, "0 1 2 3 4 5 6 7 8 9",
			`((?:\(\d{2,4}\) ?\d{3,4}[ .-]?\d{4}|\b\d{3}[ .-]\d{3}[ .-]\d{4}|\b0[1-9]\d{1,3}[ /]\d{3,4} ?\d{3,4})\b)`),
	}

	// continuesPath ends the text before "/home/me" in "/backup/home/me".
	continuesPath = lazy(`[\pL\pN_.})~-]$`)
	startsPath    = lazy(`(?:\\[nrt]|(?:^|[\s"'])-[a-zA-Z]|:-)$`)
	continuesName = lazy(`^(?:[\pL\pN_@+-]|\.[\pL\pN_])`)
)

// findPersonal appends home directories, email addresses and phone numbers. In
// a command it leaves what says where the command acts (REDACT-6).
func (r *Redactor) findPersonal(found []match, s, lower string, k kind) []match {
	found = r.findOwnHome(found, s, k)
	if k == prose {
		found = anyHomeRule.find(found, s, lower)
	}
	if r.keepPII {
		return found
	}
	emails, phones := emailRule.find(nil, s, lower), []match(nil)
	for _, rule := range phoneRules {
		phones = rule.find(phones, s, lower)
	}
	if k == command {
		emails = mailboxes(emails, s)
		phones = slices.DeleteFunc(phones, func(m match) bool { return !isDialled(s[m.start:m.end]) || isOperand(s, m) })
	}
	return slices.Concat(found, emails, phones)
}

func (r *Redactor) findOwnHome(found []match, s string, k kind) []match {
	const contextBytes = 8
	for _, dir := range r.homes {
		for end := 0; ; {
			i := strings.Index(s[end:], dir)
			if i < 0 {
				break
			}
			start := end + i
			end = start + len(dir)
			before, after := s[max(0, start-contextBytes):start], s[end:min(len(s), end+contextBytes)]
			inside := k == command && continuesPath().MatchString(before) && !startsPath().MatchString(before)
			if !inside && !continuesName().MatchString(after) {
				found = append(found, match{start, end, home})
			}
		}
	}
	return found
}

// isDialled reports whether digits in a command are written as only a phone
// number is: with brackets, with hyphens, or with "+" and 11 digits.
func isDialled(number string) bool {
	return dialled().MatchString(number) && !signedTime().MatchString(number)
}

// isOperand reports whether what looks like a phone number is part of a path,
// a version, a sum or a size.
func isOperand(s string, m match) bool {
	before := s[max(0, m.start-32):m.start]
	joinedBefore := m.start > 0 && oneOf("/_")(s[m.start-1])
	joinedAfter := m.end < len(s) && (isLetter(s[m.end]) || oneOf("/_")(s[m.end]))
	hasExtension := m.end+1 < len(s) && s[m.end] == '.' && isLetter(s[m.end+1])
	if joinedBefore || joinedAfter || hasExtension {
		return true
	}
	return s[m.start] == '+' && takesSign().MatchString(before) && !endsEscape().MatchString(before)
}

var (
	dialled = lazy(`[()-]|^\+(?:\D*\d){11}`)
	// signedTime is a time zone, or a date on an added line of a patch.
	signedTime = lazy(`^\+(?:0|(?:19|20)\d\d-[01]\d-[0-3]\d\b)`)
	// takesSign ends the text before a "+" that adds.
	takesSign  = lazy(`(?:[\d($][a-zA-Z_]+|\d|-size +|\b(?:truncate|tail) +(?:-[\w-]+[ =]*)+)$`)
	endsEscape = lazy(`(?:\\[nrt]|%[[:xdigit:]]{2})$`)

	// mailContext ends the text before an address that is surely a mailbox.
	mailContext = lazy(`(?i)(?:mail|author|\b(?:to|cc|bcc|from|rcpt|recipients?|by))[\s\\"'=:\[]+$|[\pL"'] <$`)
	// notDomain follows the "@" in the name of a file, a package or a unit.
	notDomain = lazy(`^(?:\dx\.|v?\d+\.\d)|\.(?:service|socket|timer|target|mount|png|jpe?g|svg|js|ts|json|txt|log|tgz|gz)$`)

	mailPrograms = strings.Fields(`mail mailx mutt neomutt sendmail msmtp swaks send-email`)
	// These take one destination, and then a command for it.
	shellPrograms = strings.Fields(`ssh autossh mosh`)
	copyPrograms  = strings.Fields(`scp sftp rsync sshfs ssh-copy-id lftp ftp rcp rsh ansible`)
)

// mailboxes decides what each NAME@HOST in a command is. A login or a path
// stays, and a mailbox is replaced. If it may be either, only NAME is replaced.
func mailboxes(candidates []match, s string) (found []match) {
	program, previous := "", ""
	for w := range words(s) {
		if len(candidates) == 0 {
			break
		}
		if w.first {
			program = ""
		}
		for ; len(candidates) > 0 && candidates[0].start < w.end(); candidates = candidates[1:] {
			m := candidates[0]
			at := m.start + strings.IndexByte(s[m.start:m.end], '@')
			switch {
			case slices.Contains(shellPrograms, program), slices.Contains(copyPrograms, program), isPlace(s, w, m, at):
			case slices.Contains(mailPrograms, program), mailContext().MatchString(s[max(0, m.start-24):m.start]):
				found = append(found, m)
			default:
				found = append(found, match{m.start, at, pii})
			}
		}
		isValue := len(previous) == 2 && previous[0] == '-' && oneOf("BbcDEeFIiJLlmOoPpQRSWw")(previous[1])
		switch name := w.program(); {
		case slices.Contains(shellPrograms, name), slices.Contains(copyPrograms, name), slices.Contains(mailPrograms, name) && program == "":
			program = name
		case slices.Contains(shellPrograms, program) && w.text[0] != '-' && !isValue:
			program = "" // that was the destination
		}
		previous = w.text
	}
	return found
}

// isPlace reports whether a match in a word is the authority of a URL, a remote
// as in git@example.com:repo, or part of a path.
func isPlace(s string, w word, m match, at int) bool {
	const maxPrefixBytes = 512
	before, after := s[max(min(w.start, m.start), m.start-maxPrefixBytes):m.start], s[m.end:]
	if _, rest, isURL := strings.Cut(before, "://"); isURL {
		// In ann@example.com:PASSWORD@host, the address is the user's name.
		authority, _, _ := strings.Cut(s[m.end:max(m.end, min(w.end(), m.end+maxPrefixBytes))], "/")
		return !strings.ContainsAny(rest, "/?#") && !strings.Contains(authority, "@")
	}
	inPath := strings.HasSuffix(before, "/") || strings.HasPrefix(after, "/")
	isRemote := len(after) > 1 && after[0] == ':' && !isSpace(after[1])
	return inPath || notDomain().MatchString(s[at+1:m.end]) || isRemote
}
