package conformance

import (
	"encoding/json"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/natstest"
	"github.com/sluice-relay/sluice/internal/testrig/overtls"
	"github.com/sluice-relay/sluice/internal/testrig/process"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

const (
	token   = "conformance-token"
	session = "conformance-control"
	run     = "conformance-run"
)

// report is the part of the checker's --json output that is judged.
type report struct {
	Summary struct{ Pass, Fail, Skip int }
	Checks  []struct{ Name, Status, Detail string }
}

func TestLiveChecker(t *testing.T) {
	checkAllModes(t, func(t *testing.T, env []string) (string, string) {
		addr := startRelay(t, env)
		return addr, addr
	})
}

func TestLiveCheckerWithHistory(t *testing.T) {
	checkAllModes(t, func(t *testing.T, env []string) (string, string) {
		addr := startRelay(t, append([]string{"SLUICE_HISTORY=64MiB", "SLUICE_DATA=" + t.TempDir()}, env...))
		return addr, addr
	})
}

// The control target is on another node than the checker (R816).
func TestLiveCheckerOnAClusterNode(t *testing.T) {
	need(t, "AEP_LIVE_JS")
	checkAllModes(t, func(t *testing.T, env []string) (string, string) {
		env = append([]string{"SLUICE_HISTORY=64MiB", "SLUICE_CLUSTER=" + natstest.Start(t, 1).URL()}, env...)
		return startRelay(t, env), startRelay(t, env)
	})
}

// checkAllModes runs the checker in its three modes. start returns the addresses
// for the checker and for the control target.
func checkAllModes(t *testing.T, start func(t *testing.T, env []string) (addr, targetAddr string)) {
	t.Parallel()
	f := func(name string, env, args []string, pass, skip int) {
		t.Run(name, func(t *testing.T) {
			addr, targetAddr := start(t, env)
			if slices.Contains(args, "--control-session") {
				startTarget(t, targetAddr)
			}
			r, output := check(t, append([]string{overtls.URL(t, addr)}, args...))
			t.Logf("%d passed, %d failed, %d skipped", r.Summary.Pass, r.Summary.Fail, r.Summary.Skip)
			if r.Summary.Pass != pass || r.Summary.Fail != 0 || r.Summary.Skip != skip {
				t.Errorf("want %d passed, 0 failed, %d skipped\n%s", pass, skip, output)
			}
			for _, c := range r.Checks {
				if c.Name == "evict-byte-identity" && c.Status == "pass" && !strings.HasPrefix(c.Detail, "byte-identical") {
					t.Errorf("R194: events are not delivered as received: %s", c.Detail)
				}
			}
		})
	}
	small := []string{"AEP_TOKEN=" + token, "AEP_BUFFER=64"}
	withToken := []string{"--token", token, "--evict"}
	f("plain", nil, nil, 12, 7)
	f("token and eviction", small, withToken, 14, 5)
	f("control target", small, append([]string{"--control-session", session, "--control-cancel", run}, withToken...), 18, 1)
}

// need returns the value of a variable that make conformance sets.
func need(t *testing.T, name string) string {
	t.Helper()
	value := os.Getenv(name)
	if value == "" {
		t.Skipf("%s is not set: run make conformance", name)
	}
	return value
}

// startRelay runs the binary on a port that the kernel chooses, and returns
// the address that its first line names (R12). The relay must end in order.
func startRelay(t *testing.T, env []string) string {
	t.Helper()
	cmd := exec.Command(need(t, "SLUICE_BIN"), "serve", "--port", "0", "--host", "127.0.0.1", "--admin", "off")
	cmd.Env = append(append([]string{}, env...), overtls.Settings(t)...) // nil would mean that of the test
	r, err := process.StartRelay(cmd)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := r.Stop(); err != nil {
			t.Errorf("R464: after SIGTERM: %v", err)
		}
	})
	if _, _, err := net.SplitHostPort(r.Addr); err != nil {
		t.Fatalf("R12: the first line names no address: %v", err)
	}
	return overtls.Addr(t, r.Addr, r.TLSAddr)
}

// startTarget connects the cooperating target that the control checks need.
func startTarget(t *testing.T, addr string) {
	t.Helper()
	target, err := relaytest.StartControlTarget(relaytest.TargetConfig{
		Addr: addr, Token: token, Session: session,
		Accepts: []string{"control.attention.respond", "control.cancel"},
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := target.Close(); err != nil {
			t.Error(err)
		}
	})
}

// check runs the checker and returns its report and what it said.
func check(t *testing.T, args []string) (report, string) {
	t.Helper()
	file := filepath.Join(t.TempDir(), "report.json")
	args = append(args, "--json", file)
	cmd := exec.CommandContext(t.Context(), "node", append([]string{need(t, "AEP_LIVE_JS")}, args...)...)
	cmd.Env = append(os.Environ(), "NODE_EXTRA_CA_CERTS="+overtls.CAFile(t))
	output, runErr := cmd.CombinedOutput()
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatalf("no report: %v, %v\n%s", err, runErr, output)
	}
	var r report
	if err := json.Unmarshal(text, &r); err != nil {
		t.Fatalf("report: %v\n%s", err, text)
	}
	if runErr != nil {
		t.Errorf("the checker ended with %v", runErr)
	}
	return r, string(output)
}
