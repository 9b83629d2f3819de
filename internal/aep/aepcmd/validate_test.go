package aepcmd

import (
	"encoding/json"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/aep/aepclient/validate"
	"github.com/sluice-relay/sluice/internal/client/cmdline"
	"github.com/sluice-relay/sluice/internal/testrig/cmdtest"
)

// The exit status and the report of sluice validate.
func TestValidateCommand(t *testing.T) {
	good, bad := cmdtest.File(t, "events.ndjson", cmdtest.Event+"\n"), cmdtest.File(t, "events.ndjson", cmdtest.Event+"\n{\"\u202e\":1}\n"+cmdtest.Event)
	absent := filepath.Join(t.TempDir(), "absent")
	f := func(name string, stdin string, code int, stdout, stderr string, args ...string) {
		t.Helper()
		o := sluice.Run(t, strings.NewReader(stdin), nil, append([]string{"validate"}, args...)...)
		if o.Code != code || o.Stdout != stdout || !strings.Contains(o.Stderr, stderr) {
			t.Errorf("%s: exit %d, stdout %q, stderr %q", name, o.Code, o.Stdout, o.Stderr)
		}
	}
	const again = "warning: same source and id as line 1: a relay keeps the first only\n"
	badLine := bad + `:2: aep, id, type, time, source and agent are missing; most types also need session and seq; ` +
		`member name "\u202e" must be 1 to 20 characters from a-z and 0-9` + "\n"
	f("good", "", cmdline.ExitOK, "", "files: 1, events: 1, bad lines: 0, warnings: 0 (", good)
	f("bad", "", exitInvalid, badLine+bad+":3: "+again, "events: 2, bad lines: 1, warnings: 1", bad)
	f("no warnings", "", exitInvalid, badLine, "events: 2, bad lines: 1, warnings: 0", "--no-warnings", bad)
	f("warnings do not count", cmdtest.Event+"\n"+cmdtest.Event, cmdline.ExitOK, "stdin:2: "+again, "warnings: 1", "-")
	f("too long", cmdtest.Event, exitInvalid, "stdin:1: line is longer than 10 bytes (--max-bytes)\n", "", "--max-bytes", "10", "-")
	f("absent, and the rest is checked", "", cmdline.ExitFailed, badLine, "absent", "--no-warnings", absent, bad)
	f("no file", "", cmdline.ExitUsage, "", "no file")
	f("no such flag", "", cmdline.ExitUsage, "", "--help", "--nonsense", good)
	f("no bytes", "", cmdline.ExitUsage, "", "--max-bytes", "--max-bytes", "0", good)

	o := sluice.Run(t, strings.NewReader(""), nil, "validate", "--json", bad)
	first, _, _ := strings.Cut(o.Stdout, "\n")
	var p validate.Problem
	if err := json.Unmarshal([]byte(first), &p); err != nil || p.Line != 2 || p.Rule != "R111" || p.File != bad || p.Warning {
		t.Errorf("%v, %+v of %s", err, p, o.Stdout)
	}
}
