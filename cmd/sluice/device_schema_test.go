package main

import "testing"

// D26.
func TestDeviceSchemaCommand(t *testing.T) {
	_, url := syncRelay(t, t.TempDir())
	newer, older := restored(t, "newer", url), restored(t, "older", url)
	for _, bad := range []string{"0", "1.5", "2147483648"} {
		wantDevice(t, bad, deviceIn(t, newer, "", "schema", bad), exitUsage, "^$", "whole number from 1")
	}
	wantDevice(t, "default", deviceIn(t, newer, "", "schema"), exitOK, "^1\n$", "^$")
	mustDevice(t, newer, "", "put", "notes", "a", `{"v":1}`)
	mustDevice(t, newer, "", "schema", "2")
	mustDevice(t, newer, "", "put", "notes", "b", `{"v":2}`, "--sync")
	mustDevice(t, older, "", "sync")
	wantDevice(t, "put", deviceIn(t, older, "", "put", "notes", "b", `{}`), exitFailed, "^$", "schema version 2.*device schema")
	export := mustDevice(t, newer, "", "export")
	wantDevice(t, "import", deviceIn(t, older, export, "put", "--lines", "-"), exitFailed, "^$", ":2: .*schema version 2")

	mustDevice(t, older, "", "schema", "2")
	wantDevice(t, "upgraded", deviceIn(t, older, "", "get", "notes", "b"), exitOK, `"v":2`, "^$")
	mustDevice(t, older, export, "put", "--lines", "-")
	wantDevice(t, "imported", deviceIn(t, older, "", "export"), exitOK, `(?s)"schemaVersion":1.*"schemaVersion":2`, "^$")
}
