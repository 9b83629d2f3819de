package main

import (
	"context"
	"encoding/pem"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/urfave/cli/v3"

	"github.com/sluice-relay/sluice/internal/adapter"
	"github.com/sluice-relay/sluice/internal/auth/signed"
	"github.com/sluice-relay/sluice/internal/client/cmdline"
	"github.com/sluice-relay/sluice/internal/testrig/cmdtest"
	"github.com/sluice-relay/sluice/internal/testrig/fixture"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// dialling has command lines that reach the server at $URL. $PLAIN is a relay
// without TLS that holds one event, and $DIR has their files.
var dialling = []string{
	"adapter --url $URL --listen 127.0.0.1:0",
	"aepws emit --url $URL $DIR/aepws.json",
	"aepws tail --url $URL",
	"approvals --url $URL",
	"ask --url $URL Deploy?",
	"control cancel --url $URL --session s --run r",
	"control pause --url $URL --session s",
	"control respond --url $URL --session s --attention a --option o",
	"control resume --url $URL --session s",
	"control say --text hi --url $URL --session s",
	"demo --url $URL",
	"device sync",
	"device watch",
	"doctor --quick --admin off $URL",
	"doctor --quick --admin off --url $URL",
	"doctor --last-hour --url $PLAIN --admin $URL",
	"emit --url $URL $DIR/aep.json",
	"firehose publish --url $URL --hex $DIR/frame.txt",
	"firehose tail --url $URL",
	"fleets --url $URL",
	"fleets erase --url $URL --yes gone",
	"forward --url $URL --to $PLAIN",
	"forward --url $PLAIN --to $URL --since all --type run.started",
	"open --url $URL",
	"sessions --url $URL",
	"sessions delete --url $URL s",
	"sync compact --url $URL",
	"tail --url $URL",
	"tail --url $URL --ws",
	"timeline --url $URL s",
	"token show --access $DIR/access.toml $TOKEN",
	"usage --url $URL",
}

// notDialling has the commands that need no certificate authority of this kind.
var notDialling = []string{
	"adapter away", "adapter here", "adapter hook", "adapter status", "adapter stop", "adapter uninstall",
	"history backup", "history export", "history restore", "history void", "logout",
	"init", "invite", "people", "revoke",
	"sync backup", "sync check", "sync status", "token key", "token new", "token print", "up", "validate", "version",
}

func TestEveryCommandThatDialsHasCAFile(t *testing.T) {
	eachCommand(sluice(cmdtest.Env()), "sluice", func(c *cli.Command, name string) {
		name = strings.TrimPrefix(name, "sluice ")
		has := func(flag string) bool {
			return slices.ContainsFunc(c.Flags, func(f cli.Flag) bool { return f.Names()[0] == flag })
		}
		tested := slices.ContainsFunc(dialling, func(line string) bool { return strings.HasPrefix(line, name+" --") })
		switch {
		case len(c.Commands) > 0 && !has(cmdline.FlagURL), slices.Contains(notDialling, name):
		case tested: // it may inherit the flag
		case !has(cmdline.FlagCAFile):
			t.Errorf("%s: add cmdline.CAFileFlag, or list the command in notDialling", name)
		case has(cmdline.FlagURL) && name != "adapter install":
			t.Errorf("%s: add a command line to dialling", name)
		}
	})
}

// privateServer is a server with a certificate of an unknown authority.
type privateServer struct {
	url, caFile string
	requests    atomic.Int64
}

func startPrivateServer(t *testing.T) *privateServer {
	s := &privateServer{}
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		s.requests.Add(1)
		w.WriteHeader(http.StatusForbidden)
	}))
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.StartTLS()
	t.Cleanup(server.Close)
	s.url = server.URL
	s.caFile = cmdtest.File(t, "ca.pem", string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})))
	return s
}

func issuerAt(url string) string { return "[[issuer]]\nkeys = '" + url + "/keys'\n" }

// signedToken returns a token that needs its issuer's keys to be refused.
func signedToken(t *testing.T) string {
	private, _, err := signed.GenerateKey()
	fixture.NoError(t, err)
	signer, err := signed.NewSigner(private)
	fixture.NoError(t, err)
	token, err := signer.Sign(signed.Claims{Fleet: "blue", May: []string{"observe"}, Expires: time.Now().Add(time.Hour)})
	fixture.NoError(t, err)
	return token
}

// runUntil runs a command until done reports true for its output.
func runUntil(t *testing.T, variables, args []string, done func(output string) bool) {
	t.Helper()
	output, env := &relaytest.LogBuffer{}, cmdtest.Env(variables...)
	env.Stdout, env.Stderr = output, output
	ctx, cancel := context.WithCancel(t.Context())
	var ended atomic.Bool
	go func() {
		sluice.RunIn(ctx, env, args...)
		ended.Store(true)
	}()
	defer poll.Until(t, "the command's end", ended.Load)
	defer cancel()
	if args[0] == "adapter" { // it dials after the first hook
		poll.NoError(t, func() error {
			in, err := adapter.Find(filepath.Join(env.StateHome(), "sluice", "adapter"))
			if err == nil {
				_, err = in.Hook(ctx, "codex", strings.NewReader(`{"hook_event_name":"SessionStart","session_id":"s"}`))
			}
			return err
		})
	}
	poll.Until(t, "an outcome", func() bool { return ended.Load() || done(output.String()) })
	if !done(output.String()) {
		t.Errorf("%q ends with:\n%s", args, output)
	}
}

// R980, R981
func TestCommandsTrustAPrivateAuthority(t *testing.T) {
	t.Parallel()
	plain := cmdtest.Serve(t, "SLUICE_SURFACES=aep")
	plain.Post(t, cmdtest.Event)
	for _, line := range dialling {
		t.Run(strings.ReplaceAll(line, "/", " "), func(t *testing.T) {
			server, dir := startPrivateServer(t), t.TempDir()
			for name, text := range map[string]string{
				"aep.json": cmdtest.Event, "aepws.json": `{"type":"task.progress","payload":{}}`,
				"frame.txt":   "a261746523696e666f626f7001a0\n", // an #info frame
				"access.toml": issuerAt(server.url),
			} {
				if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
					t.Fatal(err)
				}
			}
			env := []string{"HOME=" + dir, "SYNC_ADMIN_TOKEN=t", "FIREHOSE_PUBLISH_TOKEN=t"}
			try := func(variable string, args []string, done func(string) bool) {
				t.Helper()
				device := "SLUICE_DEVICE=" + t.TempDir() // a device remembers a refusal
				if args[0] == "device" {
					run(t, []string{device}, "device", "init", "--relay", server.url)
				}
				runUntil(t, append(env, device, variable), args, done)
			}
			args := strings.Fields(strings.NewReplacer("$URL", server.url, "$PLAIN", "http://"+plain.Addr, "$DIR", dir, "$TOKEN", signedToken(t)).Replace(line))
			withFlag := func(file string) []string { return slices.Concat(args, []string{"--ca-file", file}) }

			missing := filepath.Join(dir, "missing.pem")
			if o := run(t, env, withFlag(missing)...); o.Code != cmdline.ExitUsage || !strings.Contains(o.Stderr, "--ca-file: open "+missing) {
				t.Errorf("a missing file: exit %d, %q", o.Code, o.Stderr)
			}
			try("", args, func(output string) bool { return strings.Contains(output, "--ca-file") })
			if server.requests.Load() > 0 {
				t.Error("a request reaches a server that is not trusted")
			}
			try("SLUICE_CA_FILE="+missing, withFlag(server.caFile), func(string) bool { return server.requests.Load() > 0 })
			before := server.requests.Load()
			try("SLUICE_CA_FILE="+server.caFile, args, func(string) bool { return server.requests.Load() > before })
		})
	}
}

// R982
func TestAdapterSavesItsAuthority(t *testing.T) {
	server, dir := startPrivateServer(t), t.TempDir()
	env := []string{"HOME=" + dir}
	install := func(args ...string) string {
		o := run(t, env, append([]string{"adapter", "install", "codex", "--yes", "--listen", "127.0.0.1:0"}, args...)...)
		if o.Code != cmdline.ExitOK {
			t.Fatalf("exit %d, %s", o.Code, o.Stderr)
		}
		return o.Stdout
	}
	t.Chdir(filepath.Dir(server.caFile))
	install("--url", server.url, "--ca-file", "ca.pem")
	t.Chdir(dir)
	if out := install(); !strings.Contains(out, "trusting "+server.caFile) {
		t.Errorf("another install drops the file:\n%s", out)
	}
	runUntil(t, env, []string{"adapter"}, func(string) bool { return server.requests.Load() > 0 })

	if err := os.Remove(server.caFile); err != nil {
		t.Fatal(err)
	}
	runUntil(t, env, []string{"adapter"}, func(output string) bool {
		return strings.Contains(output, "cannot read the saved --ca-file") && strings.Contains(output, "unknown authority")
	})
	if out := install("--url", "https://127.0.0.1:1"); strings.Contains(out, "trusting") {
		t.Errorf("another relay keeps the file:\n%s", out)
	}
}

// R983
func TestRelayTrustsAPrivateAuthority(t *testing.T) {
	for name, setting := range map[string]func(url string) string{
		"issuer":   func(url string) string { return "SLUICE_ACCESS=" + cmdtest.File(t, "access.toml", issuerAt(url)) },
		"upstream": func(url string) string { return "FIREHOSE_UPSTREAMS=" + strings.Replace(url, "https", "wss", 1) },
	} {
		server := startPrivateServer(t)
		cmdtest.Serve(t, setting(server.url), "SLUICE_CA_FILE="+server.caFile, "SLUICE_DATA="+t.TempDir())
		poll.Until(t, "a request to the "+name, func() bool { return server.requests.Load() > 0 })
	}
	cmd, stderr := cmdtest.Command(t, []string{"SLUICE_CA_FILE=/dev/null"}, "serve", "--port", "0", "--admin", "off", "--data", t.TempDir())
	if _ = cmd.Run(); cmd.ProcessState.ExitCode() != cmdline.ExitUsage || !strings.Contains(stderr.String(), "no PEM block") {
		t.Errorf("an empty file: %v, %s", cmd.ProcessState, stderr)
	}
}
