package synccmd

import (
	"testing"

	"github.com/sluice-relay/sluice/internal/client/cmdline"
)

// D26.
func TestDeviceSchemaCommand(t *testing.T) {
	_, url := syncRelay(t, t.TempDir())
	newer, older := restored(t, "newer", url), restored(t, "older", url)
	for _, bad := range []string{"0", "1.5", "2147483648"} {
		wantDevice(t, bad, deviceIn(t, newer, "", "schema", bad), cmdline.ExitUsage, "^$", "whole number from 1")
	}
	wantDevice(t, "default", deviceIn(t, newer, "", "schema"), cmdline.ExitOK, "^1\n$", "^$")
	mustDevice(t, newer, "", "put", "notes", "a", `{"v":1}`)
	mustDevice(t, newer, "", "schema", "2")
	mustDevice(t, newer, "", "put", "notes", "b", `{"v":2}`, "--sync")
	mustDevice(t, older, "", "sync")
	wantDevice(t, "put", deviceIn(t, older, "", "put", "notes", "b", `{}`), cmdline.ExitFailed, "^$", "schema version 2.*device schema")
	export := mustDevice(t, newer, "", "export")
	wantDevice(t, "import", deviceIn(t, older, export, "put", "--lines", "-"), cmdline.ExitFailed, "^$", ":2: .*schema version 2")

	mustDevice(t, older, "", "schema", "2")
	wantDevice(t, "upgraded", deviceIn(t, older, "", "get", "notes", "b"), cmdline.ExitOK, `"v":2`, "^$")
	mustDevice(t, older, export, "put", "--lines", "-")
	wantDevice(t, "imported", deviceIn(t, older, "", "export"), cmdline.ExitOK, `(?s)"schemaVersion":1.*"schemaVersion":2`, "^$")
}
