package redact

import (
	"slices"
	"strings"
)

// maxNameBytes is how much of the end of a name is read.
const maxNameBytes = 128

// secrecy is what a name says about its value.
type secrecy uint8

const (
	never    secrecy = iota
	ifRandom         // as for "key" or "token_id"
	always
)

var (
	// secretEndings also count at the end of a longer word, as in PGPASSWORD.
	secretEndings = strings.Fields(`password passwd passphrase passcode secret token credential credentials
		apikey accesskey privatekey secretkey masterkey authkey accountkey`)
	secretWords = strings.Fields(`pass pwd pw psk pat creds mnemonic dbpwd rootpw bindpw`)
	// secretVariables end the name of a secret if all of it is in capitals.
	secretVariables = strings.Fields(`key auth salt pepper cookie jwt pin secrets passwords`)
	// notPasswords end like SSHPASS and storepass.
	notPasswords  = strings.Fields(`bypass compass encompass surpass multipass lowpass highpass bandpass renderpass subpass askpass`)
	doubtfulWords = strings.Fields(`key keys auth api access salt pepper seed tokens secrets passwords
		session sessionid sid cookie signature hmac license dsn jwt bearer otp login webhook`)
	// aboutSecret are the last words of names that describe a secret.
	aboutSecret = strings.Fields(`file files path dir url uri endpoint host name names id ids arn ref type kind count length len
		limit size budget usage ttl expiry expires expiration lifetime timeout stdin fd env var header field user username
		helper store provider method mode policy prompt rate enabled required authentication through version format`)
	// switches are the first words of flags that take no value.
	switches   = strings.Fields(`no ask with use show skip prompt`)
	secretKeys = strings.Fields(`api access private secret encryption encrypt decryption signing master license licence auth app
		application client account shared session deploy hmac service admin subscription storage write crypto aes jwt unseal`)
	plainKeys = strings.Fields(`public pub sort primary foreign partition range hash row cache idempotency object host map
		group search project issue routing lookup index unique tag label config meta hot short`)
)

// secrecyOf judges the name of a variable, flag, header or member.
func secrecyOf(name string) secrecy {
	name = name[max(0, len(name)-maxNameBytes):]
	words, result := splitName(name), never
	for i, word := range words {
		previous, last := "", i == len(words)-1
		if i > 0 {
			previous = words[i-1]
		}
		switch {
		case word == "key" && slices.Contains(plainKeys, previous):
		case strings.HasPrefix(word, "key") && (previous == "recv" || previous == "receive"): // gpg's fingerprints
		case slices.ContainsFunc(secretEndings, func(e string) bool { return strings.HasSuffix(word, e) }),
			slices.Contains(secretWords, word) && (last || i > 0),
			word == "key" && slices.Contains(secretKeys, previous),
			word != "pass" && strings.HasSuffix(word, "pass") && !slices.Contains(notPasswords, word),
			last && slices.Contains(secretVariables, word) && name == strings.ToUpper(name):
			if last || !slices.Contains(aboutSecret, words[len(words)-1]) {
				return always
			}
			result = ifRandom
		case slices.Contains(doubtfulWords, word) && (last || !slices.Contains(aboutSecret, words[len(words)-1])),
			strings.HasSuffix(word, "key"):
			result = ifRandom
		}
	}
	return result
}

// isCredential reports whether the key of an object names a secret.
func isCredential(key string) bool {
	words := splitName(key[max(0, len(key)-maxNameBytes):])
	return secrecyOf(key) == always ||
		(len(words) > 0 && slices.Contains([]string{"secrets", "passwords", "authorization", "cookie"}, words[len(words)-1]))
}

// flagSecrecy is secrecyOf for a flag whose value is the next word.
func flagSecrecy(flag string) secrecy {
	name, isFlag := strings.CutPrefix(flag, "-")
	first, _, _ := strings.Cut(strings.TrimPrefix(name, "-"), "-")
	if !isFlag || !isName(name) || slices.Contains(switches, first) {
		return never
	}
	return secrecyOf(name)
}

// splitName returns the words of snake_case, kebab-case or camelCase, in lower
// case. Digits end a word.
func splitName(name string) (words []string) {
	start := 0
	for i := 0; i <= len(name); i++ {
		letter := i < len(name) && isLetter(name[i])
		if letter && (i == 0 || !isUpper(name[i]) || isUpper(name[i-1])) {
			continue
		}
		if start < i {
			words = append(words, strings.ToLower(name[start:i]))
		}
		start = i
		if !letter {
			start++
		}
	}
	return words
}

func isNameByte(c byte) bool { return isLetter(c) || isDigit(c) || c == '_' || c == '-' || c == '.' }

func isName(s string) bool { return span(s, 0, isNameByte) == len(s) }
