package main

import (
	"strings"
	"testing"
)

// Covers D56.
func TestD56DeviceRegistersWithoutShowingToken(t *testing.T) {
	const token = "hidden-0123456789"
	_, url := syncRelay(t, t.TempDir(), "SYNC_REGISTRATION_TOKEN="+token)
	dir := restored(t, "laptop", url)
	f := func(command string, code int, stdout, stderr string) {
		t.Helper()
		o := deviceIn(t, dir, "", strings.Fields(command)...)
		wantDevice(t, command, o, code, stdout, stderr)
		if strings.Contains(o.stdout+o.stderr, "hidden") {
			t.Errorf("%s shows the token: %q %q", command, o.stdout, o.stderr)
		}
	}
	const masked = `/register/\*\*\*`
	add := "relay add " + url + "/register/"
	f(`put notes a {"n":1}`, exitOK, "", "")
	f("sync", exitFailed, "", "needs the registration token.*sluice device relay add")
	f(add+"hidden-wrong", exitOK, "", "")
	f("sync", exitFailed, "", masked+".*is wrong")
	f("status", exitOK, masked+"(?s).*registration_refused", "")
	f(add+token, exitOK, "", "")
	f(add+token, exitFailed, "", masked)
	f(add+token+"?x", exitUsage, "", "registration token")
	f(add+"***", exitFailed, "", "replace")
	f("sync --json", exitOK, masked, "")
	f("status --json", exitOK, masked, "")
	f("relay list", exitOK, "^"+url+masked+"\n$", "")
	f("rekey", exitOK, "", "")
	f("relay remove "+url+"/register/***", exitOK, "", "")
	f("relay remove "+url+"/register/"+token, exitFailed, "", masked)
	f("relay add http://relay.example/register/"+token, exitOK, "", masked+" is not encrypted")
}
