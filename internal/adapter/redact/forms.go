package redact

import (
	"regexp"
	"slices"
	"strings"
)

// prefixed finds tokens that consist of one of the prefixes and a tail.
func prefixed(boundary, prefixes, tail string) rule {
	alternatives := strings.ReplaceAll(regexp.QuoteMeta(prefixes), " ", "|")
	return newRule(secret, strings.ToLower(prefixes), boundary+`((?:`+alternatives+`)`+tail+`)`)
}

// formRules find secrets that can be told by their form alone. The test
// TestFormsAgreeWithGitleaks compares them with that scanner's.
var formRules = []rule{
	newRule(secret, "-----begin", `(?is)(-----BEGIN[A-Z0-9 _][A-Z0-9 _-]*?-----.*?(?:-----END[A-Z0-9 _-]+?-----|$))`).only(hasBody),
	newRule(secret, "putty-user-key", `(?s)(PuTTY-User-Key-File-\d:.*?(?:Private-MAC: *\w+|$))`),
	newRule(secret, "eyj", `(eyJ[\w-]*(?:\.[\w-]*){2,})`),
	newRule(secret, ".ey", wordStart+`(ey[a-zA-Z0-9]{17,}\.ey[\w/\\-]{17,}\.[\w/\\=-]*)`),
	prefixed("", "AKIA ASIA ABIA ACCA", `[0-9A-Z]{16}`),
	prefixed(wordStart, "A3T", `[0-9A-Z]{17}\b`),

	// No ordinary word contains these.
	prefixed("", "ghp_ gho_ ghu_ ghs_ ghr_ github_pat_ AIza GOCSPX- GR1348941 AGE-SECRET-KEY- FLWSECK FLWPUBK", `[\w-]{10,}`),
	prefixed("", "sluice_invitation_", `[\w-]{10,}`),
	prefixed("", "glpat- glrt- glrtr- gldt- glptt- glcbt- glffct- glft- glimt- glagent- gloas- glsoat- glwt-", `[\w-]{10,}(?:\.[\w-]+)*`),
	newRule(secret, "xox xapp-", `(?i)((?:xoxe.)?xox[a-z]-[\w-]{8,}|xapp-\d-[\w-]{5,})`),
	prefixed("(?i)", "ATATT3 dop_v1_ doo_v1_ dor_v1_ shpat_ shpca_ shppa_ shpss_ dp.pt. dp.st. dp.sa. dp.ct. dt0c01. duffel_test_ duffel_live_ "+
		"fio-u- lin_api_ pscale_tkn_ pscale_oauth_ pscale_pw_ pypi-AgE CLOJARS_ sha256~ s-s4t2 xkeysib- sntryu_ tskey-", `[\w.=-]{20,}`),
	prefixed("(?i)", "ops_eyJ sntrys_ bedrock-api-key- eyJrIjoi", `[\w+/=-]{24,}`),
	prefixed("", "ZXlK LS0tLS1CRUdJTi", `[\w+/=\\-]{24,}[\w+/=-]`), // a JWT or a PEM block in Base64

	// These also start ordinary names, which have neither digits nor capitals.
	prefixed(wordStart, "sk- sm_aat_ sm_pat_ sm_sat_ sb_secret_", `[\w-]{16,}`).only(isMixed),
	prefixed(wordStart, "sk_live_ sk_test_ sk_prod_ rk_live_ rk_test_ rk_prod_", `[\w-]{10,}`),
	prefixed(wordStart, "npm_ hf_ api_org_ gsk_ r8_ xai- pplx- p8e- ico- ntn_ secret_ pnu_ pul- rdme_ rubygems_ shippo_live_ shippo_test_ "+
		"squ_ sqp_ sqa_ sbp_ whsec_ key- dapi EZAK EZTK AKCp cmVmd", `[A-Za-z0-9]{30,}(?:-\d\b)?`).only(isMixed),
	prefixed(wordStart, "glsa_ sgp_ fo1_ tk-us- tfp_ dnkey- dckr_pat_ dckr_oat_ nvapi- figd_ nfp_ lsv2_ tvly- cfut_ PMAK- HRKU- NRAK- NRII- "+
		"sq0atp- sq0csp- EAAA EAAM EAAC AQVN ATCTT ATBB hvs. hvb. hvr. ya29. SG.", `[\w.=-]{22,}`).only(looksRandom),
	prefixed(wordStart, "glc_ fm1a_ fm1r_ fm2_ ABSK", `[\w+/=]{32,}`).only(looksRandom),

	newRule(secret, "a3-", `\b(A3-[A-Z0-9]{6}-[A-Z0-9-]{29,30})`),                                         // 1Password
	newRule(secret, "ltai", `\b(LTAI[a-zA-Z0-9]{12,})`),                                                   // Alibaba
	newRule(secret, "pat", `\b(pat[a-zA-Z0-9]{14}\.[a-f0-9]{64})`),                                        // Airtable
	newRule(secret, ".acc", `\b((?:sc|ext|scauth|authress)_\w{5,30}\.\w{4,6}\.acc[_-][\w-]+\.[\w+/=-]+)`), // Authress
	newRule(secret, "q~", `([\w~.]{3}\dQ~[\w~.-]{31,})`),                                                  // Azure
	newRule(secret, "4b1d", `\b(4b1d[A-Za-z0-9]{38})\b`),                                                  // ClickHouse
	newRule(secret, "v1.0-", `\b(v1\.0-[a-f0-9]{24}-[a-f0-9]{64,})`),                                      // Cloudflare
	newRule(secret, "| %", `\b(\d{15,16}[|%][\w-]{27,})`),                                                 // Facebook
	newRule(secret, "at.", `([ps]at\.[\w-]{22}\.[a-zA-Z0-9]{24}\.[a-zA-Z0-9]{20})`),                       // Harness
	newRule(secret, "-us", `\b([a-f0-9]{32}-us\d\d?)\b`),                                                  // Mailchimp
	newRule(secret, "_mmk", `\b(\w{36}_mmk)`),                                                             // MaxMind
	newRule(secret, "api-", `\b(API-[A-Z0-9]{26,})`),                                                      // Octopus
	newRule(secret, ":a", `(\d{5,16}:A[\w-]{34})`),                                                        // Telegram
	newRule(secret, ".atlasv1.", `(\w{14}\.atlasv1\.[\w=-]{40,})`),                                        // Terraform
	newRule(secret, "sk", `(SK[0-9a-fA-F]{32})`),                                                          // Twilio
	newRule(secret, "s.", `\b(s\.[a-zA-Z0-9]{24})\b`).only(looksRandom),                                   // Vault

	// Whoever knows these URLs can use them. The host stays.
	newRule(secret, "hooks.slack.com", `hooks\.slack\.com/([\w/+]+)`),
	newRule(secret, "/api/", `discord(?:app)?\.com/api/(?:v\d+/)?webhooks/([\w/-]+)`),
	newRule(secret, "office.com", `(?:webhook|outlook)\.office\.com/webhook(?:b2)?/([\w/@-]+)`),
	newRule(secret, "hooks.zapier.com hc-ping.com ntfy.sh webhook.site", `(?:hooks\.zapier\.com|hc-ping\.com|ntfy\.sh|webhook\.site)/([\w/-]+)`),
	newRule(secret, "ifttt.com", `ifttt\.com/[\w/-]*?/key/([\w-]+)`),
	newRule(secret, "hook", `/(?:web)?hooks?/(?:[a-z]+/)?([\w-]{20,}(?:/[\w-]{20,})?)`).only(looksRandom),
	newRule(secret, "sig= signature= code=", `(?i)[?&;](?:sig|[\w-]*signature|code)=([\w%+/=.~-]{16,})`),
}

var (
	// quotedHeader is the first line of a PEM block as a string or pattern.
	quotedHeader = lazy(`(?i)^-----BEGIN[A-Z0-9 _-]+?-----\$?(?:["'](?:[\s;)]|$)|/[,dpq ])`)
	base64Run    = lazy(`[A-Za-z0-9+/]{16,}`)
)

// hasBody tells a PEM block from a command that only looks for one.
func hasBody(block string) bool {
	return !quotedHeader().MatchString(block) || slices.ContainsFunc(base64Run().FindAllString(block, -1), looksRandom)
}

func isMixed(s string) bool {
	return strings.ContainsFunc(s[3:], func(r rune) bool { return ('0' <= r && r <= '9') || ('A' <= r && r <= 'Z') })
}

// looksRandom tells generated text from names by how often digits, small
// letters and capitals alternate.
func looksRandom(s string) bool {
	var changes, run, longest int
	digits := false
	for i := range len(s) {
		if !isLetter(s[i]) && !isDigit(s[i]) {
			run = 0
			continue
		}
		if run > 0 && (isDigit(s[i]) != isDigit(s[i-1]) || (isUpper(s[i]) && !isUpper(s[i-1]))) {
			changes++
		}
		run++
		longest, digits = max(longest, run), digits || isDigit(s[i])
	}
	mixesInDigits := digits && (changes >= 3 || longest >= 16)
	return len(s) >= 10 && longest >= 6 && (changes >= 6 || mixesInDigits)
}

func isDigit(c byte) bool  { return '0' <= c && c <= '9' }
func isUpper(c byte) bool  { return 'A' <= c && c <= 'Z' }
func isLetter(c byte) bool { return isUpper(c) || ('a' <= c && c <= 'z') }
