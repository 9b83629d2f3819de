package wine

import (
	"encoding/base64"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/fixture"
	"github.com/sluice-relay/sluice/internal/testrig/manual"
	"github.com/sluice-relay/sluice/internal/testrig/testrelay"
)

func TestMain(m *testing.M) {
	testrelay.Main()
	os.Exit(m.Run())
}

const grants = `grant = [
	{name = "alice", token = "secret-alice", may = ["observe", "publish", "control"]},
	{name = "alice/adapter", token = "secret-adapter", may = ["publish"]},
]`

// program runs sluice.exe. Its standard error goes through a file, because Wine
// leaves it open in a detached child, and a pipe would never end.
const program = `#!/bin/sh
errors=$(mktemp -p "$HOME")
"$WINE" 'C:\Program Files\Sluice é\sluice.exe' "$@" 2>"$errors"
status=$?
cat "$errors" >&2
exit $status
`

// install adds the program, and ProcessPrng, which Go needs and Wine 8 lacks.
// RtlGenRandom takes the same arguments, so a forwarder is enough.
const install = `
install -D "$PROGRAM" 'prefix/drive_c/Program Files/Sluice é/sluice.exe'
printf 'LIBRARY bcryptprimitives.dll\nEXPORTS\nProcessPrng = advapi32.SystemFunction036\n' >prng.def
x86_64-w64-mingw32-as -o empty.o /dev/null
x86_64-w64-mingw32-ld --shared -e 0 -o prefix/drive_c/windows/system32/bcryptprimitives.dll empty.o prng.def`

// newRunner returns a runner in which sluice is the program for Windows, on a new drive C.
func newRunner(t *testing.T) *manual.Runner {
	if os.Getenv("SLUICE_EXE") == "" {
		t.Skip("run make test-wine")
	}
	wine := filepath.Join(os.Getenv("SLUICE_WINE"), "wine64")
	server := filepath.Join(os.Getenv("SLUICE_WINE"), "wineserver64")
	r := manual.NewRunner(t, "LANG=C.UTF-8", "WINEDEBUG=-all", "WINEDLLOVERRIDES=mscoree,mshtml,winemenubuilder.exe=")
	r.Env = append(r.Env, "PROGRAM="+os.Getenv("SLUICE_EXE"), "WINE="+wine, "WINESERVER="+server, "WINEPREFIX="+r.Dir+"/prefix")
	r.Save("bin/sluice", program)
	r.RunScript("mkdir prefix")

	// Wine ignores PROTECTED_DACL_SECURITY_INFORMATION, so a private file would
	// inherit the readers of its folder. The umask leaves the folders none.
	run := func(script string) error {
		cmd := exec.Command("sh", "-ec", "umask 077; exec >>wine.log 2>&1; "+script)
		cmd.Dir, cmd.Env = r.Dir, r.Env
		return cmd.Run()
	}
	t.Cleanup(func() { _ = run(stopWine) })
	if err := run(`"$WINESERVER" -p; "$WINE" wineboot -i; "$WINE" winecfg -v win10`); err != nil {
		t.Fatalf("starting Wine: %v\n%s", err, r.Read(filepath.Join(r.Dir, "wine.log")))
	}
	r.RunScript(install)
	return r
}

// stopWine ends the programs of this test's prefix only.
const stopWine = `"$WINESERVER" -k; "$WINESERVER" -w`

// The steps share one drive, which takes longer to make than they take to run.
func TestAUsersFirstSteps(t *testing.T) {
	r := newRunner(t)
	relay := testrelay.SpawnKilled(t, testrelay.Access(t, grants), "SLUICE_SURFACES=aep,sync", "SLUICE_DATA="+t.TempDir())
	url := "http://" + relay.Addr
	r.Env = append(r.Env, "SLUICE_URL="+url)

	logIn(r, url)
	publishAndResume(r)
	ask(r)
	answerAHook(r)
	syncTwoDevices(r)
	makeASigningKey(r)
	testrelay.CheckLog(t, relay)
}

// expect runs a script, whose output must contain want, and returns that output.
func expect(r *manual.Runner, script, want string) string {
	r.T.Helper()
	got := r.RunScript(script)
	if !strings.Contains(got, want) {
		r.T.Fatalf("%s\nThe output lacks %q:\n%s", script, want, got)
	}
	return got
}

func logIn(r *manual.Runner, url string) {
	invitation := fmt.Appendf(nil, `{"url":%q,"token":"secret-alice","adapter_token":"secret-adapter"}`, url)
	r.Save("invitation", "sluice_invitation_"+base64.RawURLEncoding.EncodeToString(invitation)+"\r\n")
	expect(r, `sluice login "$SLUICE_URL" <invitation`, "Logged")
}

func publishAndResume(r *manual.Runner) {
	for seq, transport := range []string{"", "--ws"} {
		event := fmt.Sprintf(`{"aep":"0.1","id":"e%d","type":"run.started","time":"2026-01-01T00:00:00Z",`+
			`"source":"urn:test","agent":"é漢","session":"s","seq":%[1]d,"run":"r%[1]d"}`, seq)
		r.Save("event", event+"\r\n")
		r.RunScript(`sluice emit --url "$SLUICE_URL" ` + transport + " event")
		got := expect(r, `sluice tail --url "$SLUICE_URL" --no-follow --json --state 'C:\tail state' `+transport, event)
		if strings.Count(got, `"aep"`) != 1 {
			r.T.Errorf("tail repeats events:\n%s", got)
		}
	}
}

// allow waits for a project's question, and allows it.
func allow(r *manual.Runner, project string) {
	r.RunScript(`until sluice sessions --url "$SLUICE_URL" --state waiting --json | grep '"` + project + `"'; do sleep 0.2; done`)
	r.RunScript(`sluice control respond --url "$SLUICE_URL" --option allow --yes --session ` + project)
}

func ask(r *manual.Runner) {
	asker := r.StartScript(`sluice ask --url "$SLUICE_URL" --project-name job 'Déployer ?'`, "")
	allow(r, "job")
	r.Await("Allowed by", asker)
}

func answerAHook(r *manual.Runner) {
	const hook = `{"session_id":"w1","cwd":"C:\\work\\shop","hook_event_name":`
	r.Save("start", hook+`"SessionStart","source":"startup"}`)
	r.Save("request", hook+`"PermissionRequest","tool_name":"PowerShell","tool_input":{"command":"Remove-Item .\\build"}}`)
	expect(r, `sluice adapter install claude-code --url "$SLUICE_URL" --listen 127.0.0.1:8791 --yes`, "settings.json")
	r.RunScript("sluice adapter hook claude-code --may-wait 50s <start")
	r.RunScript("until sluice adapter status | grep -w connected | grep -v 'not connected'; do sleep 0.2; done")
	decision := r.StartScript("sluice adapter hook claude-code --may-wait 5m <request", "")
	allow(r, "shop")
	r.Await(`"allow"`, decision)
	r.RunScript("sluice adapter stop; sluice adapter uninstall claude-code --yes")
}

func syncTwoDevices(r *manual.Runner) {
	r.RunScript(`umask 077
		sluice device init --dir 'C:\one é' --relay "$SLUICE_URL" >phrase
		sluice device put --dir 'C:\one é' notes today '{"text":"hello"}'
		sluice device sync --dir 'C:\one é'`)
	r.RunScript(`sluice device restore --dir 'C:\two' --phrase-file phrase --relay "$SLUICE_URL"; sluice device sync --dir 'C:\two'`)
	expect(r, `sluice device get --dir 'C:\two' notes today`, "hello")
}

// makeASigningKey restarts Wine with a umask that lets everybody read a new file.
// Wine keeps a file's ACL in its mode, where the last digit stands for Everyone.
func makeASigningKey(r *manual.Runner) {
	r.RunScript(stopWine)
	r.RunScript(`umask 022; mkdir -m 700 keys; sluice token key keys/sluice.key >access.toml`)
	for name, want := range map[string]os.FileMode{"sluice.key": 0, "sluice.key.pub": 0o004} {
		info, err := os.Stat(filepath.Join(r.Dir, "keys", name))
		fixture.NoError(r.T, err)
		if got := info.Mode() & 0o007; got != want {
			r.T.Errorf("%s gives everybody the rights %03o, want %03o", name, got, want)
		}
	}
	expect(r, "sluice token new --key keys/sluice.key --may observe", "eyJ")
}
