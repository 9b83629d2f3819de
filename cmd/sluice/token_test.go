package main

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

func TestTokenKeyNewAndShow(t *testing.T) {
	key, token := filepath.Join(t.TempDir(), "key"), ""
	f := func(line string, code int, want string) string {
		t.Helper()
		o := runClient(t, strings.NewReader(token), []string{envSigningKey + "=" + key}, (*app).tokenCommand, strings.Split("token "+line, " ")...)
		if o.code != code || !regexp.MustCompile("(?s)"+want).MatchString(o.stdout+o.stderr) {
			t.Errorf("%s: exit %d, stdout %q, stderr %q", line, o.code, o.stdout, o.stderr)
		}
		return o.stdout
	}
	issuer := f("key "+key, exitOK, `\[\[issuer]]`)
	if info, err := os.Stat(key); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("the private key: %v, %v", info, err)
	}
	f("key "+key, exitFailed, "exists")
	f("key", exitUsage, "one file name")

	f("new", exitUsage, "--may: must list")
	f("new --may observe --fleet Blue", exitUsage, "--fleet: must be")
	f("new --filter  --may observe", exitUsage, "--filter is empty")
	f("new --may observe --for 0s", exitUsage, "at least 1s")
	f("new --may observe --key "+key+".pub", exitUsage, "not a private key")
	token = f(`new --name wall --fleet blue --may observe,control --filter {"agent":"a"} --capture metadata --for 12h --max-connections 3`,
		exitOK, `^eyJ\S+\n$`)

	shown := f("show", exitOK, `wall.*blue.*observe, control.*\{"agent":"a"}.*metadata.*at most 3.*\(in 1[12]h.*not verified`)
	id := regexp.MustCompile(`\nid +(\w+)`).FindStringSubmatch(shown)[1]
	f("show --access "+tokenFile(t, issuer+`may = ["observe"]`), exitOK, "may +observe\n.*status +valid")
	f("show --access "+tokenFile(t, issuer+`revoked_ids = ["`+id+`"]`), exitFailed, "refused.*was revoked")
	f("show plain", exitFailed, "not a JSON Web Token")
}
