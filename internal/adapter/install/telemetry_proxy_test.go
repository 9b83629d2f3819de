package install

import (
	"path/filepath"
	"strings"
	"testing"
)

// R2040: the cases are what Codex 0.177 and Claude Code 2.1 do.
func TestProxyWarning(t *testing.T) {
	const proxy = "http://ada:password@proxy.example"
	installed := map[string]string{}
	for tool, x := range map[string]*exporter{"codex": codexExporter, "claude-code": claudeExporter} {
		installed[tool], _ = x.add("", &memo{Empty: map[string]string{}}, testExport)
	}
	warning := func(tool, settings, address, variables, dotenv string) string {
		r := newTelemetryRig(t, tool, settings)
		r.put(filepath.Join(filepath.Dir(r.Path), ".env"), strings.ReplaceAll(dotenv, "=P", "="+proxy))
		for pair := range strings.SplitSeq(strings.ReplaceAll(variables, "=P", "="+proxy), ";") {
			name, value, _ := strings.Cut(pair, "=")
			r.env[name] = value
		}
		return r.ProxyWarning(Export{Address: address}, func(name string) (string, bool) {
			value, ok := r.env[name]
			return value, ok
		})
	}
	f := func(variables, dotenv, want string) {
		t.Helper()
		got := warning("codex", installed["codex"], testExport.Address, variables, dotenv)
		if !strings.Contains(got, want) || (got == "") != (want == "") || strings.Contains(got, "password") {
			t.Errorf("%s, with %q: got %q, want %q", variables, dotenv, got, want)
		}
	}
	f("", "", "")
	f("HTTPS_PROXY=P", "", "")
	f("HTTP_PROXY=P", "", "add 127.0.0.1 to the comma-separated list in NO_PROXY")
	f("all_proxy=P", "", "proxy in all_proxy")
	f("HTTP_PROXY=;http_proxy=P", "", "")
	f("HTTP_PROXY=;ALL_PROXY=P", "", "proxy in ALL_PROXY")
	for _, list := range []string{"localhost", "*", "127.0.0.1:8790", "a 127.0.0.1", "::1"} {
		f("HTTP_PROXY=P;no_proxy="+list, "", "list in no_proxy")
	}
	f("http_proxy=P;no_proxy=127.0.0.1", "", "")
	f("HTTP_PROXY=P;NO_PROXY=a, 127.0.0.0/8", "", "")
	f("HTTP_PROXY=P;NO_PROXY=;no_proxy=127.0.0.1", "", "list in NO_PROXY")
	f("", "export HTTP_PROXY=P # at work\r\n", "proxy in HTTP_PROXY")
	f("", "# HTTP_PROXY=P\nALL_PROXY= # none\n", "")
	f("HTTP_PROXY=P;NO_PROXY=a", "NO_PROXY='b, 127.0.0.1'\n", "")
	f("HTTP_PROXY=P;NO_PROXY=127.0.0.1", `NO_PROXY="${NO_PROXY},a"`, "")
	f("HTTP_PROXY=P;NO_PROXY=127.0.0.1", "NO_PROXY=a\n", ".env, then close")

	if got := warning("codex", installed["codex"], "[::1]:8790", "HTTP_PROXY=P;NO_PROXY=127.0.0.1", ""); !strings.Contains(got, "add ::1") {
		t.Errorf("another address: %q", got)
	}
	for tool, settings := range map[string]string{"codex": "", "claude-code": installed["claude-code"]} {
		if got := warning(tool, settings, testExport.Address, "HTTP_PROXY=P", ""); got != "" {
			t.Errorf("%s sends nothing to the proxy: %q", tool, got)
		}
	}
}

func FuzzDotenv(f *testing.F) {
	f.Add("export NO_PROXY='a' # b\nHTTP_PROXY=\"${NO_PROXY}\"\n")
	f.Add("NO_PROXY=a\n" + strings.Repeat("NO_PROXY=${NO_PROXY}${NO_PROXY}\n", 40))
	f.Fuzz(func(t *testing.T, text string) {
		for name, value := range newEnvironment(text, func(string) (string, bool) { return "", false }).file {
			if len(value) > len(text)+maxDotenvValueBytes {
				t.Errorf("%s has %d bytes", name, len(value))
			}
		}
	})
}
