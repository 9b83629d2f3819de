package install

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/adapter/hooks"
)

var testExport = Export{Address: "127.0.0.1:8790", Key: keyPrefix + "key"}

// telemetryRig is a user's installation. Its file is that of the telemetry.
type telemetryRig struct {
	*rig
	*Telemetry
	env map[string]string
}

func newTelemetryRig(t *testing.T, tool, text string) *telemetryRig {
	r := &telemetryRig{rig: newRig(t, tool), env: map[string]string{"HOME": t.TempDir()}}
	r.env["USERPROFILE"] = r.env["HOME"]
	getenv := func(name string) string { return r.env[name] }
	var err error
	r.target, err = Locate(tool, "", getenv)
	r.must(err)
	r.Telemetry, err = r.target.LocateTelemetry(getenv)
	r.must(err)
	for i, pattern := range r.others { // the machine's own managed settings must not count
		if !strings.HasPrefix(pattern, r.env["HOME"]) {
			r.others[i] = filepath.Join(r.env["HOME"], "managed", filepath.Base(pattern))
		}
	}
	r.put(r.Path, text)
	return r
}

func (r *telemetryRig) put(path, text string) {
	r.must(os.MkdirAll(filepath.Dir(path), 0o700))
	r.must(os.WriteFile(path, []byte(text), 0o600))
}

func (r *telemetryRig) text() string {
	f, err := readFile(r.Path)
	r.must(err)
	return f.text
}

// add plans both changes before it applies either, as the command does.
func (r *telemetryRig) add(e Export) *Change {
	hooks, err := r.target.Install(r.state, r.endpoint)
	r.must(err)
	c, err := r.Install(r.state, hooks, e)
	r.must(hooks.Apply())
	return r.apply(c, err)
}

func (r *telemetryRig) remove() error {
	hooks, err := r.target.Uninstall(r.state)
	r.must(err)
	c, err := r.Uninstall(r.state, hooks)
	if r.must(hooks.Apply()); err == nil {
		r.must(c.Apply())
	}
	return err
}

func FuzzTelemetryRoundTrip(f *testing.F) {
	for _, text := range []string{
		"", "{}", "// mine\n", "{\r\n\t\"env\": { }\r\n}", `{"env":{"A":"b",}}`,
		`{"env": {"CLAUDE_CODE_ENABLE_TELEMETRY": "1", "OTEL_LOG_USER_PROMPTS": "false", "OTEL_METRICS_EXPORTER": "none"}}`,
	} {
		f.Add("claude-code", text)
	}
	for _, text := range []string{
		"", "\n", `model = "m" # mine`, "a = 1\r\n\r\n", "otel.environment = 'x'\n[b]\nc = '''\n[otel]\n'''\n", "[otel]\nlog_user_prompt = false\n",
	} {
		f.Add("codex", text)
	}
	f.Fuzz(func(t *testing.T, tool, text string) {
		described := hooks.Lookup(tool)
		if described == nil || exporterOf(described.Layout.Telemetry) == nil || strings.Contains(text, "sluice") || strings.Contains(text, "hook") {
			return
		}
		r := newTelemetryRig(t, tool, text)
		if _, err := r.user.exporter.add(text, &memo{Empty: map[string]string{}}, testExport); err != nil || r.Conflict() != "" {
			return
		}
		if diff := r.add(testExport).Diff(); !r.Installed() || r.Conflict() != "" || !r.add(testExport).Empty() || strings.Contains(diff, testExport.Key) {
			t.Fatalf("installed with %s", diff)
		}
		moved := Export{Address: "[::1]:1", Key: keyPrefix + "other"}
		if r.Check(moved) == "" || r.add(moved).Empty() || r.Check(moved) != "" {
			t.Errorf("not updated: %s", r.text())
		}
		if r.must(r.remove()); r.text() != text {
			t.Errorf("the file is %q, want %q", r.text(), text)
		}
	})
}

func TestTelemetryOfTheUserIsLeftAlone(t *testing.T) {
	f := func(tool, place, text, want string) {
		t.Helper()
		r := newTelemetryRig(t, tool, "")
		if filepath.Ext(place) == "" {
			r.env[place] = text
		} else {
			r.put(filepath.Join(r.env["HOME"], place), text)
		}
		if got := r.Conflict(); !strings.Contains(got, want) || (got == "") != (want == "") || strings.Contains(got, "s3cret") {
			t.Errorf("%s with %s: %q, want %q", place, text, got, want)
		}
	}
	const claude, codex = ".claude/settings.json", ".codex/config.toml"
	f("claude-code", claude, `{"env":{"OTEL_EXPORTER_OTLP_ENDPOINT":"http://s3cret"}}`, "sets OTEL_EXPORTER_OTLP_ENDPOINT")
	f("claude-code", claude, `{"env":{"OTEL_EXPORTER_OTLP_LOGS_ENDPOINT":"http://127.0.0.1:4318/v1/logs"}}`, logsEndpoint)
	f("claude-code", claude, `{"env":{"CLAUDE_CODE_ENABLE_TELEMETRY":0}}`, "CLAUDE_CODE_ENABLE_TELEMETRY")
	f("claude-code", claude, `{"otelHeadersHelper":"s3cret"}`, "otelHeadersHelper")
	f("claude-code", claude, `{"env":{"CLAUDE_CODE_ENABLE_TELEMETRY":"1","OTEL_LOG_USER_PROMPTS":"0"}}`, "")
	f("claude-code", "managed/managed-settings.json", `{"env":{"OTEL_METRICS_EXPORTER":"otlp"}}`, "managed-settings.json sets")
	f("claude-code", "OTEL_LOG_USER_PROMPTS", "1", "the environment sets OTEL_LOG_USER_PROMPTS")
	f("claude-code", "OTEL_LOGS_EXPORTER", "console", "the environment")
	f("claude-code", "CLAUDE_CODE_ENABLE_TELEMETRY", "1", "")
	f("codex", codex, `otel.exporter.otlp-grpc.endpoint = "s3cret"`, "sets otel.exporter")
	f("codex", codex, "[otel]\nexporter = 'none'", "sets otel.exporter")
	f("codex", codex, "[otel]\nlog_user_prompt = true", "otel.log_user_prompt")
	f("codex", codex, "[otel]\nmetrics_exporter = 'none'", "")
	f("codex", codex, "a = 1\nb = s3cret", "invalid TOML in line 2")
	f("codex", ".codex/work.config.toml", "[otel.trace_exporter.otlp-http]", "otel.trace_exporter")
	f("codex", "managed/managed_config.toml", "[otel.exporter.otlp-http]", "managed_config.toml sets")
	f("codex", "OTEL_EXPORTER_OTLP_HEADERS", "a=s3cret", "the environment")
}

func TestCodexTableAmongLaterChanges(t *testing.T) {
	r := newTelemetryRig(t, "codex", "a = 1\n")
	r.add(testExport)
	installed := r.text()
	r.put(r.Path, installed+"mine = 2\n")
	r.wantError(r.remove(), "remove it by hand")
	r.put(r.Path, installed+"\n# mine\n[b]\n")
	if r.must(r.remove()); r.text() != "a = 1\n\n# mine\n[b]\n" {
		t.Errorf("the file is %q", r.text())
	}
}
