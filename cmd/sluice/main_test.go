package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/aep"
	"github.com/sluice-relay/sluice/internal/aepws"
	"github.com/sluice-relay/sluice/internal/surface/settings"

	"github.com/urfave/cli/v3"

	"github.com/sluice-relay/sluice/internal/client/cmdline"
	"github.com/sluice-relay/sluice/internal/relay"
	"github.com/sluice-relay/sluice/internal/relay/config"
	"github.com/sluice-relay/sluice/internal/testrig/cmdtest"
	"github.com/sluice-relay/sluice/internal/testrig/testcert"
)

func TestMain(m *testing.M) { cmdtest.Main(m, main) }

// sluice is the whole program, without a relay.
var sluice cmdtest.Program = func(env *cmdline.Env) *cli.Command { return (&app{Env: env}).command() }

// outcome is what one run of the program left behind.
type outcome struct {
	cmdtest.Outcome
	served *config.Config // what the relay was run with; nil if it was not
}

// run runs the program with an environment of NAME=value texts and a
// relay that returns at once.
func run(t *testing.T, env []string, args ...string) outcome {
	t.Helper()
	return runWith(t, func(context.Context, *slog.Logger, io.Writer, relay.Control) error { return nil }, env, args...)
}

// runWith is run with a relay of the test's own.
func runWith(t *testing.T, serve func(context.Context, *slog.Logger, io.Writer, relay.Control) error, env []string,
	args ...string,
) (o outcome) {
	t.Helper()
	a := app{serve: func(ctx context.Context, cfg config.Config, log *slog.Logger, w io.Writer, ctl relay.Control) error {
		o.served = &cfg
		return serve(ctx, log, w, ctl)
	}}
	o.Outcome = cmdtest.Program(func(env *cmdline.Env) *cli.Command {
		a.Env = env
		return a.command()
	}).Run(t, nil, env, args...)
	return o
}

// Later wins: preset of the profile, then environment, then flag.
func TestPrecedence(t *testing.T) {
	f := func(name string, env, args []string, want func(config.Config) bool) {
		t.Helper()
		o := run(t, env, append([]string{"serve"}, args...)...)
		if o.Code != cmdline.ExitOK || o.served == nil {
			t.Errorf("%s: exit %d, stderr %q", name, o.Code, o.Stderr)
			return
		}
		if !want(*o.served) {
			t.Errorf("%s: got\n%v", name, *o.served)
		}
	}
	port := func(n int) func(config.Config) bool { return func(c config.Config) bool { return c.Port == n } }
	f("default", nil, nil, port(8787))
	f("environment", []string{"AEP_PORT=1"}, nil, port(1))
	f("flag", nil, []string{"--port", "2"}, port(2))
	f("flag over environment", []string{"AEP_PORT=1"}, []string{"--port=2"}, port(2))
	f("flag over a wrong environment", []string{"AEP_PORT=x"}, []string{"--port=2"}, port(2))
	f("empty flag clears the variable", []string{"AEP_PORT=1"}, []string{"--port="}, port(8787))
	buffer := func(n int64) func(config.Config) bool {
		return func(c config.Config) bool { return c.BufferBytes == n }
	}
	const edge = "SLUICE_PROFILE=edge"
	f("preset of the variable", []string{edge}, nil, buffer(128<<20))
	f("preset of the flag", nil, []string{"--profile", "edge"}, buffer(128<<20))
	f("profile flag over its variable", []string{edge}, []string{"--profile=large-node"}, buffer(8<<30))
	f("profile flag over a wrong variable", []string{"SLUICE_PROFILE=x"}, []string{"--profile=edge"}, buffer(128<<20))
	f("empty profile flag clears the variable", []string{edge}, []string{"--profile="}, buffer(1<<30))
	f("environment over the preset", []string{edge, "AEP_BUFFER_BYTES=1"}, nil, buffer(1))
	f("environment over the preset of the flag", []string{"AEP_BUFFER_BYTES=1"}, []string{"--profile=edge"}, buffer(1))
	f("flag over environment and preset", []string{edge, "AEP_BUFFER_BYTES=1"}, []string{"--buffer-bytes=2"}, buffer(2))
	f("empty flag leaves the preset", []string{edge, "AEP_BUFFER_BYTES=1"}, []string{"--buffer-bytes="}, buffer(128<<20))
	f("GOGC over the preset", []string{edge, "GOGC=33"}, nil,
		func(c config.Config) bool {
			return c.GCPercent == 33 && !c.FromPreset("GOGC") && c.FromPreset("GOMEMLIMIT")
		})
	f("max-from follows the flag of sessions", nil, []string{"--max-sessions=3"},
		func(c config.Config) bool { return c.Modules[0].(*aep.Module).MaxFrom == 3 })
	f("token from the environment", []string{"AEP_TOKEN=" + cmdtest.Secret}, nil, tokens(cmdtest.Secret))
	f("token file beside the environment", []string{"AEP_TOKEN=x"},
		[]string{"--token-file", cmdtest.File(t, "token", cmdtest.Secret+"\n")}, tokens("x", cmdtest.Secret))
	f("token file with CRLF", nil, []string{"--token-file", cmdtest.File(t, "token", cmdtest.Secret+"\r\n")}, tokens(cmdtest.Secret))
	f("token file of several", []string{"AEP_HOST=127.0.0.1"}, []string{"--token-file", cmdtest.File(t, "token", "# two\na\n\n b \n")}, tokens("a", "b"))
	f("token file of the variable", []string{"AEP_TOKEN_FILE=" + cmdtest.File(t, "token", cmdtest.Secret)}, nil, tokens(cmdtest.Secret))
	f("token file flag over its variable", []string{"AEP_TOKEN_FILE=/none"},
		[]string{"--token-file", cmdtest.File(t, "token", cmdtest.Secret)}, tokens(cmdtest.Secret))
}

// tokens wants these to be the valid tokens.
func tokens(want ...string) func(config.Config) bool {
	return func(c config.Config) bool {
		got, err := c.Tokens()
		return err == nil && slices.Equal(got, want)
	}
}

// Each flag reaches the setting that it mirrors.
func TestEveryFlagMirrorsItsVariable(t *testing.T) {
	cert, key := testcert.NewCA().Issue(time.Now().Add(time.Hour), "localhost").Write(t.TempDir())
	withTLS := []string{"SLUICE_TLS_CERT=" + cert, "SLUICE_TLS_KEY=" + key}
	withACME := []string{"SLUICE_DOMAIN=a.test", "SLUICE_ACME_DIRECTORY=https://127.0.0.1/dir", "AEP_TOKEN=" + cmdtest.Secret}
	values := map[string]string{
		"tls-cert": cert, "tls-key": key, "tls-host": "relay.lan", "domain": "b.test", "acme-directory": "https://127.0.0.1/7", "proxy-protocol": "plain",
		"host": "relay.lan", "origins": "https://dash.example", "log-format": "json", "log-level": "error",
		"token-file": cmdtest.File(t, "token", cmdtest.Secret), "admin": "127.0.0.1:7", "drain": "7s", "trusted-proxies": "10.0.0.0/8",
		"access": cmdtest.File(t, "token", "# no grants"), "access-log": "on", "profile": "edge", "send-buffer": "65537", "compress": "on",
		"surfaces": "sync", "writes-disabled": "1", "sync-base-paths": "/v2,/b", "sqlite-synchronous": "EXTRA",
		"firehose-max-frame-bytes": "7777", "firehose-upstreams": "a.example,wss://b.example", "firehose-verify": "off",
		"allow-open": "1", "aepws-path": "/a", "aepws-allow-open": "1", "aepws-max-message-bytes": "7777", "aepws-heartbeat-ms": "7777",
		"aepws-strict-types": "1", "aepws-extra-types": "a.b,c.d", "aepws-fragments": "refuse",
		"idle-timeout": "7s", "shutdown-delay": "7s", "delay": "7s", "min-delay": "7s", "watch-tick": "7s",
		"firehose-wait-for-producer": "1", "sync-registration": "nobody",
		"history": "7777777", "history-age": "7m0s", "history-sync": "off", "board": "off", "pace": "off", "cluster": "tls://a.example:7", "cluster-replicas": "5",
		"push": "off", "push-hosts": "push.example:7", "memory-limit": "777777777", "max-subscriber-age": "7s",
		"questions": "7777777", "questions-age": "7h0m0s",
	}
	env := map[string][]string{ // what a flag has no effect without
		"tls-cert": withTLS[1:], "tls-key": withTLS[:1], "tls-host": append(withTLS, "AEP_ALLOW_OPEN=1"), "tls-port": withTLS, "domain": withACME, "acme-directory": withACME,
		"host":                       {"AEP_ALLOW_OPEN=1"},
		"proxy-protocol":             {"SLUICE_TRUSTED_PROXIES=::1"},
		"history-age":                {"SLUICE_HISTORY=1GiB"},
		"questions":                  {"SLUICE_HISTORY=1GiB"},
		"questions-age":              {"SLUICE_HISTORY=1GiB"},
		"cluster-domain":             {"SLUICE_CLUSTER=a.example"},
		"cluster-name":               {"SLUICE_CLUSTER=a.example"},
		"max-subscriber-age":         {"SLUICE_CLUSTER=a.example"},
		"cluster-cert":               {"SLUICE_CLUSTER_KEY=k"},
		"cluster-key":                {"SLUICE_CLUSTER_CERT=c"},
		"ingest-burst":               {"SLUICE_INGEST_RATE=1"},
		"firehose-wait-for-producer": {"FIREHOSE_PUBLISH_TOKEN=x"},
	}
	for _, v := range config.Variables() {
		if v.Flag == "" {
			continue
		}
		value := values[v.Flag]
		if value == "" {
			value = "7"
		}
		o := run(t, env[v.Flag], "serve", "--"+v.Flag, value, "--print-config")
		if o.Code != cmdline.ExitOK || !strings.Contains(o.Stdout, v.Env+"="+value+"\n") {
			t.Errorf("--%s %s: exit %d\n%s%s", v.Flag, value, o.Code, o.Stdout, o.Stderr)
		}
	}
}

func TestPrintConfig(t *testing.T) {
	o := run(t, []string{"AEP_TOKEN=" + cmdtest.Secret, "AEP_PORT=1"}, "serve", "--print-config", "--loops", "2")
	if o.Code != cmdline.ExitOK || o.Stderr != "" || o.served != nil {
		t.Errorf("exit %d, stderr %q, served %v", o.Code, o.Stderr, o.served)
	}
	for _, line := range []string{"AEP_PORT=1\n", "AEP_TOKEN=(set)\n", "SLUICE_LOOPS=2\n", "AEP_MAX_FROM=500\n"} {
		if !strings.Contains(o.Stdout, line) {
			t.Errorf("no line %q in\n%s", line, o.Stdout)
		}
	}
	o = run(t, []string{"GOGC=off"}, "serve", "--print-config", "--profile", "edge", "--send-buffer", "131072")
	for _, line := range []string{
		"SLUICE_PROFILE=edge\n", "AEP_BUFFER_BYTES=134217728\n", "SLUICE_SEND_BUFFER=131072\n", "GOGC=off\n", "GOMEMLIMIT=",
	} {
		if o.Code != cmdline.ExitOK || !strings.Contains(o.Stdout, line) || strings.Contains(o.Stdout, "GOMEMLIMIT=off") {
			t.Errorf("profile: exit %d, %q, no line %q in\n%s", o.Code, o.Stderr, line, o.Stdout)
		}
	}
	if o := run(t, nil, "serve", "--print-config"); !strings.Contains(o.Stdout, "AEP_TOKEN=(unset)\n") {
		t.Errorf("got\n%s", o.Stdout)
	}
}

// R11: an error is one line on stderr that names the variable, without any
// usage text, and the relay does not run.
func TestErrorLines(t *testing.T) {
	f := func(name, want string, env []string, args ...string) {
		t.Helper()
		o := run(t, env, args...)
		if o.Code != cmdline.ExitUsage || o.Stdout != "" || o.served != nil {
			t.Errorf("%s: exit %d, stdout %q, served %v", name, o.Code, o.Stdout, o.served)
		}
		if !strings.HasPrefix(o.Stderr, "sluice: ") || strings.Count(o.Stderr, "\n") != 1 ||
			!strings.HasSuffix(o.Stderr, "\n") || !strings.Contains(o.Stderr, want) {
			t.Errorf("%s: stderr %q is not one line with %q", name, o.Stderr, want)
		}
	}
	f("R11 variable", "AEP_BUFFER: ", []string{"AEP_BUFFER=x"}, "serve")
	f("R11 variable with line ends", "AEP_BUFFER: ", []string{"AEP_BUFFER=1\nx"}, "serve")
	f("R11 flag", "AEP_PORT (--port): ", nil, "serve", "--port", "65536")
	f("R11 print-config too", "AEP_MAX_BODY: ", []string{"AEP_MAX_BODY=0"}, "serve", "--print-config")
	f("unknown profile", "SLUICE_PROFILE: \"x\" is not one of the known profiles: edge, large-node", []string{"SLUICE_PROFILE=x"}, "serve")
	f("unknown profile of the flag", "SLUICE_PROFILE (--profile): \"x\" ", nil, "serve", "--profile", "x")
	f("unknown profile with print-config", "SLUICE_PROFILE", nil, "serve", "--profile", "x", "--print-config")
	f("GOGC that the runtime would ignore", "GOGC: ", []string{"GOGC=100%"}, "serve")
	f("GOMEMLIMIT", "GOMEMLIMIT: ", []string{"GOMEMLIMIT=1GB"}, "serve")
	f("R38 origins", "AEP_ORIGINS: ", []string{"AEP_ORIGINS=nonsense"}, "serve")
	f("unknown flag", "prot", nil, "serve", "--prot", "1")
	f("secret as a flag", "token", nil, "serve", "--token", "x")
	f("flag without value", "port", nil, "serve", "--port")
	f("flag of the root", "port", nil, "--port", "1")
	f("argument", `"now"`, nil, "serve", "now")
	f("argument named help", `"help"`, nil, "serve", "help")
	f("argument of version", `"now"`, nil, "version", "now")
	f("unknown command", `"server"`, nil, "server")
	f("token file not there", "--token-file", nil, "serve", "--token-file", filepath.Join(t.TempDir(), "none"))
	f("token file of the variable not there", "AEP_TOKEN_FILE: ", []string{"AEP_TOKEN_FILE=/none"}, "serve")
	f("token file empty", "AEP_TOKEN_FILE (--token-file): ", nil, "serve", "--token-file", cmdtest.File(t, "token", "\n"))
	f("token file flag empty", "--token-file", []string{"AEP_TOKEN=x"}, "serve", "--token-file=")
	f("token file flag empty over its variable", "--token-file", []string{"AEP_TOKEN_FILE=" + cmdtest.File(t, "token", "x")},
		"serve", "--token-file=")
	f("token file with a bad line", "line 2", nil, "serve", "--token-file", cmdtest.File(t, "token", "a\n"+cmdtest.Secret+" "+cmdtest.Secret))
	f("token too long", "line 1", nil, "serve", "--token-file", cmdtest.File(t, "token", strings.Repeat(cmdtest.Secret, 9999)))
	f("access file flag empty", "--access", nil, "serve", "--access=")
	f("access file with print-config", "line 2: unknown key", nil, "serve", "--print-config", "--access", cmdtest.File(t, "token", "\nx = 1"))
	f("token file with print-config", "AEP_TOKEN_FILE", nil, "serve", "--print-config", "--token-file", cmdtest.File(t, "token", ""))
	f("cap without effect", "SLUICE_MAX_CONNS_PER_IP (--max-conns-per-ip): ", []string{"SLUICE_MAX_CONNS=5"},
		"serve", "--max-conns-per-ip", "6")
}

// R464: the relay's error is exit 1 and one line.
func TestRelayError(t *testing.T) {
	failing := func(context.Context, *slog.Logger, io.Writer, relay.Control) error {
		return errors.New("2 connections were cut")
	}
	o := runWith(t, failing, nil, "serve")
	if o.Code != cmdline.ExitFailed || o.Stderr != "sluice: 2 connections were cut\n" {
		t.Errorf("exit %d, stderr %q", o.Code, o.Stderr)
	}
}

// The relay's stdout is the program's (R12), its log goes to stderr.
func TestOutputs(t *testing.T) {
	speaking := func(_ context.Context, log *slog.Logger, stdout io.Writer, _ relay.Control) error {
		log.Info("hello", "n", 1)
		log.Debug("hidden")
		_, err := fmt.Fprintln(stdout, "aep-relay listening on 127.0.0.1:8787")
		return err
	}
	o := runWith(t, speaking, nil, "serve")
	if o.Stdout != "aep-relay listening on 127.0.0.1:8787\n" || !strings.HasSuffix(o.Stderr, "msg=hello n=1\n") ||
		strings.Count(o.Stderr, "\n") != 1 {
		t.Errorf("stdout %q, stderr %q", o.Stdout, o.Stderr)
	}
	o = runWith(t, speaking, []string{"SLUICE_LOG_LEVEL=debug"}, "serve", "--log-format", "json")
	first, second, _ := strings.Cut(o.Stderr, "\n")
	var line struct {
		Msg string
		N   int
	}
	if err := json.Unmarshal([]byte(first), &line); err != nil || line.Msg != "hello" || line.N != 1 {
		t.Errorf("not a JSON log: %q: %v", first, err)
	}
	if !strings.Contains(second, "hidden") {
		t.Errorf("no debug line: %q", o.Stderr)
	}
}

// Buffers that fill the memory limit are worth a warning, not more.
func TestMemoryWarning(t *testing.T) {
	f := func(want bool, args ...string) {
		t.Helper()
		o := run(t, nil, append([]string{"serve"}, args...)...)
		if got := strings.Count(o.Stderr, "level=WARN") == 1 && strings.Contains(o.Stderr, "GOMEMLIMIT"); got != want ||
			o.served == nil || !want && o.Stderr != "" {
			t.Errorf("%q: warning %v, want %v; stderr %q", args, got, want, o.Stderr)
		}
	}
	f(false)
	f(false, "--profile=edge")
	f(false, "--profile=large-node")
	f(true, "--profile=edge", "--buffer-bytes=1073741824")
}

// A token file that others may read is worth a warning, not more.
func TestTokenFileWarning(t *testing.T) {
	path := cmdtest.File(t, "token", cmdtest.Secret)
	if err := os.Chmod(path, 0o644); err != nil {
		t.Fatal(err)
	}
	o := run(t, []string{"AEP_TOKEN_FILE=" + path}, "serve")
	if o.Code != cmdline.ExitOK || o.served == nil || strings.Count(o.Stderr, "level=WARN") != 1 ||
		!strings.Contains(o.Stderr, "0644") {
		t.Errorf("exit %d, stderr %q", o.Code, o.Stderr)
	}
}

func TestHelp(t *testing.T) {
	f := func(want []string, args ...string) {
		t.Helper()
		o := run(t, []string{"AEP_PORT=x"}, args...) // help needs no valid environment
		if o.Code != cmdline.ExitOK || o.Stderr != "" || o.served != nil {
			t.Errorf("%q: exit %d, stderr %q", args, o.Code, o.Stderr)
		}
		for _, w := range want {
			if !strings.Contains(o.Stdout, w) {
				t.Errorf("%q: no %q in\n%s", args, w, o.Stdout)
			}
		}
	}
	f([]string{"serve", "version"})
	f([]string{"serve", "version"}, "--help")
	teaches := []string{
		"curl -N http://127.0.0.1:8787/stream", "AEP-Version: 0.1", exampleEvent, "--token-file", "--print-config", "SIGHUP",
	}
	for _, v := range config.Variables() {
		teaches = append(teaches, v.Env)
	}
	f(teaches, "serve", "--help")
	f(teaches, "serve", "-h")
}

func TestVersion(t *testing.T) {
	for _, arg := range []string{"version", "--version", "-v"} {
		if o := run(t, nil, arg); o.Code != cmdline.ExitOK || o.Stdout != "sluice version "+version()+"\n" {
			t.Errorf("%s: exit %d, %q", arg, o.Code, o.Stdout)
		}
	}
	if version() == "" {
		t.Error("empty version")
	}
}

// R11: what is wrong with a setting is a usage error also where it is found out
// only when the relay starts.
func TestSettingFoundWrongAtStart(t *testing.T) {
	o := runWith(t, func(context.Context, *slog.Logger, io.Writer, relay.Control) error {
		return fmt.Errorf("relay: %w", &settings.VariableError{Env: "AEPWS_TOKEN", Err: aepws.ErrExposed})
	}, nil, "serve")
	if o.Code != cmdline.ExitUsage || !strings.Contains(o.Stderr, "AEPWS_TOKEN") {
		t.Errorf("exit %d, %q", o.Code, o.Stderr)
	}
}

// Covers R11.
func TestKubernetesServiceLinkIsSkipped(t *testing.T) {
	for _, link := range []string{"tcp://10.96.12.7:80", "tcp://[fd00::7]:80", "udp://10.96.12.7:53", "sctp://10.96.12.7:9"} {
		var env []string
		for _, service := range []string{"AEP", "AEPWS", "SLUICE", "SLUICE_ADMIN", "FIREHOSE", "SYNC"} {
			env = append(env, service+"_PORT="+link, service+"_SERVICE_HOST=10.96.12.7", service+"_SERVICE_PORT=80")
		}
		o := run(t, env, "serve")
		if o.served == nil || o.served.Port != 8787 || strings.Count(o.Stderr, "level=WARN") != 1 ||
			!strings.Contains(o.Stderr, "Kubernetes") || !strings.Contains(o.Stderr, "AEP_PORT") {
			t.Errorf("%s: exit %d, stderr %q", link, o.Code, o.Stderr)
		}
		if o := run(t, env, "serve", "--port=1"); o.served == nil || o.served.Port != 1 || o.Stderr != "" {
			t.Errorf("%s under a flag: exit %d, stderr %q", link, o.Code, o.Stderr)
		}
		if o := run(t, nil, "serve", "--port", link); o.Code != cmdline.ExitUsage {
			t.Errorf("%s as a flag: exit %d", link, o.Code)
		}
	}
	for _, mistake := range []string{"AEP_PORT=tcp://", "AEP_PORT=http://10.0.0.1:80", "AEP_HOST=tcp://10.0.0.1:80"} {
		if o := run(t, []string{mistake}, "serve"); o.Code != cmdline.ExitUsage {
			t.Errorf("%s: exit %d", mistake, o.Code)
		}
	}
}
