package redact

import (
	"cmp"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"regexp/syntax"
	"strings"
	"testing"
)

// TestFormsAgreeWithGitleaks makes up secrets from each of the scanner's
// patterns. Whatever the scanner then finds must not survive redaction.
func TestFormsAgreeWithGitleaks(t *testing.T) {
	program := os.Getenv("SLUICE_GITLEAKS")
	if program == "" {
		t.Skip(`needs gitleaks: run "make test-secrets"`)
	}
	config, err := os.ReadFile(filepath.Join(filepath.Dir(program), "gitleaks.toml"))
	if err != nil {
		t.Fatal(err)
	}
	const samplesPerRule = 10
	dir, random := t.TempDir(), rand.New(rand.NewPCG(1, 2))
	rules := regexp.MustCompile(`(?m)^id = "(.*)"\n.*\nregex = '''(.*)'''`).FindAllStringSubmatch(string(config), -1)
	samples := map[string]string{}
	for _, rule := range rules {
		pattern, err := syntax.Parse(realistic(rule[1], rule[2]), syntax.Perl)
		if err != nil {
			t.Fatal(err)
		}
		for i := range samplesPerRule {
			// Some rules apply only to certain files, or near their vendor's name.
			name := fmt.Sprintf("%s.%d.%s", rule[1], i, cmp.Or(fileTypes[rule[1]], "yaml"))
			samples[name] = "# " + rule[1] + " .\n./register " + sample(pattern, random) + " \n"
			if err := os.WriteFile(filepath.Join(dir, name), []byte(samples[name]), 0o600); err != nil {
				t.Fatal(err)
			}
		}
	}
	report, err := exec.CommandContext(t.Context(), program, "dir", dir, "--exit-code=0", "--report-format=json", "--report-path=-").Output()
	var findings []struct{ RuleID, File, Secret string }
	if err != nil || json.Unmarshal(report, &findings) != nil {
		t.Fatalf("gitleaks: %v: %.200s", err, report)
	}
	seen, r := map[string]bool{}, New(Options{KeepPII: true})
	for _, f := range findings {
		seen[f.RuleID] = true
		text := samples[filepath.Base(f.File)]
		if got := r.text(text, maxTextBytes, command); survives(f.Secret, got) {
			t.Errorf("%s: %q became %q", f.RuleID, text, got)
		}
	}
	for _, rule := range rules {
		if !seen[rule[1]] {
			t.Errorf("gitleaks reports no sample of %s", rule[1])
		}
	}
	if t.Logf("%d findings by %d rules", len(findings), len(seen)); len(rules) < 200 {
		t.Errorf("only %d rules were read", len(rules))
	}
}

var fileTypes = map[string]string{"freemius-secret-key": "php", "hashicorp-tf-password": "tf", "nuget-config-password": "nuget.config"}

// survives reports whether text has the secret, or a piece that looks random.
func survives(secret, text string) bool {
	const pieceBytes = 16
	for i := 0; i+pieceBytes <= len(secret); i++ {
		if piece := secret[i : i+pieceBytes]; looksRandom(piece) && strings.Contains(text, piece) {
			return true
		}
	}
	return strings.Contains(text, secret)
}

// realistic replaces the parts of a pattern that match any text around a secret.
// A secret that has no form of its own gets a name such as VENDOR_token.
func realistic(id, pattern string) string {
	switch id {
	case "curl-auth-header":
		return `curl -H "(Authorization: (Basic |Bearer |Token |)|X-(Api-Key|Auth-Token|Key): )[a-zA-Z0-9]{24}"`
	case "curl-auth-user":
		return `curl (-u |--user[ =])(ann:[a-zA-Z0-9]{12}|"ann:[a-zA-Z0-9]{12}"|ann:'[a-zA-Z0-9]{12}'|"[a-zA-Z0-9]{24}:")`
	case "kubernetes-secret-yaml":
		return `\nkind: Secret\ndata:\n  a: [a-zA-Z0-9]{24}`
	case "freemius-secret-key":
		return `'secret_key' => 'sk_[!#-&(-~]{29}'`
	case "generic-api-key":
		return `(access|auth|api|credential|creds|key|passwd|secret|token)(=|: | = )[a-zA-Z0-9]{20,40}`
	case "microsoft-teams-webhook": // the tenant is part of the host, which stays
		return strings.Replace(pattern, `[a-z0-9]+\.`, `acme\.`, 1)
	case "sourcegraph-access-token": // its old form is that of a commit's ID
		return strings.Replace(pattern, `|[a-fA-F0-9]{40})`, `)`, 1)
	}
	return strings.NewReplacer(
		`[\w.-]{0,50}?`, ``,
		`(?:[ \t\w.-]{0,20})[\s'"]{0,3}`, `(?-i:_token)`,
		`(?:=|>|:{1,3}=|\|\||:|=>|\?=|,)[\x60'"\s=]{0,5}`, `(?:=|: )`,
		`(?:[\x60'"\s;]|\\[nr]|$)`, ``,
		`hooks.slack.com`, `hooks\.slack\.com`,
		`.contribsys.`, `\.contribsys\.`,
		`xoxe.`, `xoxe\.`,
		`new-york-times,`, `new-york-times`,
	).Replace(pattern)
}

// sample returns random ASCII text that matches a pattern. Literals keep their
// spelling, in lower case if the pattern ignores case.
func sample(re *syntax.Regexp, random *rand.Rand) string {
	var out strings.Builder
	switch re.Op {
	case syntax.OpLiteral:
		if re.Flags&syntax.FoldCase != 0 {
			return strings.ToLower(string(re.Rune))
		}
		return string(re.Rune)
	case syntax.OpCharClass:
		var members []rune
		for i := 0; i < len(re.Rune); i += 2 {
			for r := max(re.Rune[i], ' '); r <= min(re.Rune[i+1], '~'); r++ {
				members = append(members, r)
			}
		}
		return string(members[random.IntN(len(members))])
	case syntax.OpAnyChar, syntax.OpAnyCharNotNL:
		return string(rune('a' + random.IntN(26)))
	case syntax.OpAlternate:
		return sample(re.Sub[random.IntN(len(re.Sub))], random)
	}
	count := 1
	switch re.Op {
	case syntax.OpQuest, syntax.OpStar:
		count = random.IntN(2)
	case syntax.OpPlus:
		count = 10
	case syntax.OpRepeat:
		count = re.Min + random.IntN(max(re.Max-re.Min, 0)+1)
	}
	for range count {
		for _, sub := range re.Sub {
			out.WriteString(sample(sub, random))
		}
	}
	return out.String()
}
