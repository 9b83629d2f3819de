package redact

import (
	"slices"
	"strings"
	"sync"
)

// secretFlags says where well-known programs take a secret under a flag whose
// name does not tell.
type secretFlags struct {
	programs string // or a subcommand; a name that ends in "*" is a prefix
	flags    string // the empty flag stands for an operand
	attached bool   // only as in -pSECRET; without a value the flag prompts
	after    string // the secret follows one of these bytes, as in user:SECRET
	once     bool   // later flags belong to the program that this one runs
}

var programs = [...]secretFlags{
	{programs: "mysql* mariadb* 7z 7za 7zz rar unrar", flags: "-p -hp", attached: true},
	{programs: "sshpass", flags: "-p", once: true},
	{programs: "mongo* cqlsh cypher-shell login rabbitmqadmin", flags: "-p"},
	{programs: "redis-cli valkey-cli keydb-cli redis-benchmark", flags: "-a AUTH auth"},
	{programs: "sqlcmd osql isql bcp tsql zip unzip ipmitool mosquitto_*", flags: "-P"},
	{programs: "ldapsearch ldapadd ldapmodify ldapdelete ldapwhoami add-generic-password add-internet-password", flags: "-w"},
	{programs: "ldappasswd slappasswd", flags: "-w -s -a"},
	{programs: "ssh-keygen", flags: "-N -P"},
	{programs: "openssl", flags: "-k -K -hmac -passin -passout"},
	{programs: "snmp*", flags: "-c -A -X"},
	{programs: "useradd usermod unlock-keychain create-keychain twine", flags: "-p"},
	{programs: "nmcli", flags: "password wifi-sec.psk"},
	{programs: "secret", flags: "-b --body --value"},
	{programs: "secretsmanager ssm", flags: "--value"},
	{programs: "curl", flags: "-u -U --user --proxy-user -E --cert", after: ":"},
	{programs: "curl", flags: "-b --cookie", after: "="},
	{programs: "curl", flags: "--oauth2-bearer"},
	{programs: "http https xh etcdctl", flags: "-a --auth --user", after: ":"},
	{programs: "lftp", flags: "-u", after: ","},
	{programs: "smbclient rpcclient smbcacls", flags: "-U --user", after: "%"},
	{programs: "sqlplus rman expdp impdp sqlldr", after: "/", once: true},
}

// setters are followed by a name and a value, as in "npm config set NAME VALUE".
var setters = strings.Fields(`set setx setenv config ENV`)

// flagsOf lists the rows of programs by name, or by prefix with its "*".
var flagsOf = sync.OnceValue(func() map[string][]int {
	rows := map[string][]int{}
	for i, p := range programs {
		for name := range strings.FieldsSeq(p.programs) {
			rows[name] = append(rows[name], i)
		}
	}
	return rows
})

// findArguments appends the secrets among the arguments of command lines.
func findArguments(found []match, s string) []match {
	var active [len(programs)]bool
	hidden, afterSetter := 0, 0
	hide := func(m match, ok bool) bool {
		if ok {
			found, hidden = append(found, m), max(hidden, m.end)
		}
		return ok
	}
	for w := range words(s) {
		if w.first {
			active, afterSetter = [len(programs)]bool{}, 0
		}
		if w.start < hidden {
			continue
		}
		level := flagSecrecy(w.text)
		afterSetter--
		if afterSetter >= 0 && w.text[0] != '-' && !strings.HasPrefix(w.text, "set-") && !strings.Contains(w.text, "=") {
			level = secrecyOf(w.text)
		}
		if i := nextArgument(s, w.end()); level != never && i >= 0 {
			hide(findValue(s, i, level, ""))
		}
		// A secret in the word itself, as in -pxPW7y, can make the word look like a flag for the next one.
		hidesNext := hidden > w.start
		for i, p := range programs {
			if !active[i] || (w.start < hidden && !hidesNext) {
				continue
			}
			m, ok := p.find(s, w)
			if hide(m, ok && (!hidesNext || m.start < w.end())) && p.once {
				active[i] = false
			}
		}
		if slices.Contains(setters, w.text) {
			afterSetter = 2
		}
		activate(&active, w.program())
		if file, ok := w.asPathEnd(s); ok {
			activate(&active, file.program())
		}
	}
	return found
}

func activate(active *[len(programs)]bool, name string) {
	const minPrefix, maxPrefix = len("snmp"), len("mosquitto_")
	for _, i := range flagsOf()[name] {
		active[i] = true
	}
	for n := minPrefix; n <= min(len(name), maxPrefix); n++ {
		for _, i := range flagsOf()[name[:n]+"*"] {
			active[i] = true
		}
	}
}

// portMapping is what -p means in "docker run --name mysql -p 3306:3306".
var portMapping = lazy(`^[\d.]+(?::\d+)+(?:/\w+)?$`)

// find returns the secret that w is or introduces.
func (p secretFlags) find(s string, w word) (match, bool) {
	start := p.valueStart(s, w)
	if start < 0 {
		return match{}, false
	}
	end := valueEnd(s[:min(len(s), start+lookaheadBytes)], start, "")
	if p.after != "" {
		if inner := unquote(s[start:end]); len(inner) < end-start {
			quote := (end - start - len(inner)) / 2
			start, end = start+quote, end-quote
		}
		i := strings.IndexAny(s[start:end], p.after)
		if i < 0 {
			return match{}, false
		}
		if i == end-start-1 && looksRandom(s[start:end]) { // a key in the place of the user
			return match{start, end - 1, secret}, true
		}
		start += i + 1
		if start < end && oneOf(`"'`)(s[start]) {
			end = valueEnd(s, start, "")
		}
		if host := strings.LastIndexByte(s[start:end], '@'); p.flags == "" && host >= 0 {
			end = start + host
		}
	}
	if end-start > lookaheadBytes/2 || (p.after == "" && quotedEnd(s, start) > end) {
		end = max(end, valueEnd(s, start, ""))
	}
	return match{start, end, secret}, isLiteral(s[start:end]) && !portMapping().MatchString(unquote(s[start:end]))
}

// valueStart returns where the value of one of the flags starts, or -1.
func (p secretFlags) valueStart(s string, w word) int {
	if p.flags == "" && !oneOf("-@/")(w.text[0]) {
		return w.start
	}
	if p.programs == "curl" && p.after == ":" && curlUser().MatchString(w.text) {
		return nextArgument(s, w.end())
	}
	for flag := range strings.FieldsSeq(p.flags) {
		rest, ok := strings.CutPrefix(w.text, flag)
		i, short := w.start+len(flag), len(flag) == 2 || p.attached
		switch {
		case !ok:
		case strings.HasPrefix(rest, "=") && !short:
			return i + 1
		case short && rest != "" && !plainFlag().MatchString(w.text): // the value is attached
			return i
		case short && rest == "" && quotedEnd(s, i) > i && !endsJSONString(s, i): // it is attached, in quotes
			return i
		case rest == "" && !p.attached:
			return nextArgument(s, i)
		}
	}
	return -1
}

// curlUser is -u after other short flags.
var curlUser = lazy(`^-[fsSLkviIg]+u$`)

// plainFlag is a long flag of openssl that starts like -k.
var plainFlag = lazy(`^-(?:key(?:out|form|file)?|kdf\w*|kfile)$`)
