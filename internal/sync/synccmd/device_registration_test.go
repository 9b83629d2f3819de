package synccmd

import (
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/client/cmdline"
)

// Covers D56.
func TestDeviceRegistersWithoutShowingToken(t *testing.T) {
	const token = "unshown-0123456789" // no word of a recovery phrase, which rekey prints
	_, url := syncRelay(t, t.TempDir(), "SYNC_REGISTRATION_TOKEN="+token)
	dir := restored(t, "laptop", url)
	f := func(command string, code int, stdout, stderr string) {
		t.Helper()
		o := deviceIn(t, dir, "", strings.Fields(command)...)
		wantDevice(t, command, o, code, stdout, stderr)
		if strings.Contains(o.Stdout+o.Stderr, "unshown") {
			t.Errorf("%s shows the token: %q %q", command, o.Stdout, o.Stderr)
		}
	}
	const masked = `/register/\*\*\*`
	add := "relay add " + url + "/register/"
	f(`put notes a {"n":1}`, cmdline.ExitOK, "", "")
	f("sync", cmdline.ExitFailed, "", "needs the registration token.*sluice device relay add")
	f(add+"unshown-wrong", cmdline.ExitOK, "", "")
	f("sync", cmdline.ExitFailed, "", masked+".*is wrong")
	f("status", cmdline.ExitOK, masked+"(?s).*registration_refused", "")
	f(add+token, cmdline.ExitOK, "", "")
	f(add+token, cmdline.ExitFailed, "", masked)
	f(add+token+"?x", cmdline.ExitUsage, "", "registration token")
	f(add+"***", cmdline.ExitFailed, "", "replace")
	f("sync --json", cmdline.ExitOK, masked, "")
	f("status --json", cmdline.ExitOK, masked, "")
	f("relay list", cmdline.ExitOK, "^"+url+masked+"\n$", "")
	f("rekey", cmdline.ExitOK, "", "")
	f("relay remove "+url+"/register/***", cmdline.ExitOK, "", "")
	f("relay remove "+url+"/register/"+token, cmdline.ExitFailed, "", masked)
	f("relay add http://relay.example/register/"+token, cmdline.ExitOK, "", masked+" is not encrypted")
}
