package deploy

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/relay/config"
)

// settings returns the values of a key in a unit file, in order.
func settings(unit, key string) (values []string) {
	for line := range strings.SplitSeq(unit, "\n") {
		if value, ok := strings.CutPrefix(line, key+"="); ok {
			values = append(values, value)
		}
	}
	return values
}

// R464: systemd waits longer than the relay needs at most, which is 5 s for
// the farewell and 5 s for loops that hang.
func TestUnit(t *testing.T) {
	t.Parallel()
	unit := readDeploy(t, "sluice.service")
	want := func(key, value string) {
		t.Helper()
		if got := settings(unit, key); !slices.Equal(got, []string{value}) {
			t.Errorf("%s: %q, want %q once", key, got, value)
		}
	}
	want("KillSignal", "SIGTERM")
	want("LimitNOFILE", "1048576")
	want("ProtectSystem", "strict")
	want("NoNewPrivileges", "yes")
	// R1326: port 443 comes from the socket unit.
	want("PrivateUsers", "yes")
	want("CapabilityBoundingSet", "")
	want("AmbientCapabilities", "")
	// R1321: the later file wins.
	if got := settings(unit, "EnvironmentFile"); !slices.Equal(got, []string{"-/etc/sluice/team.env", "-/etc/sluice/sluice.env"}) {
		t.Errorf("EnvironmentFile: %q", got)
	}
	// Needed by the JSON library's machine code, on amd64.
	want("MemoryDenyWriteExecute", "no")
	stop := settings(unit, "TimeoutStopSec")
	if d, err := time.ParseDuration(strings.Join(stop, " ")); err != nil || d <= 10*time.Second {
		t.Errorf("TimeoutStopSec %q (%v), want more than 10 s", stop, err)
	}
	// R1500: systemd never gives up on the service, which opens no socket by itself.
	want("StartLimitIntervalSec", "0")
	want("Restart", "on-failure")
	want("Wants", "network-online.target")
	for _, key := range []string{"RestartPreventExitStatus", "Requires", "Sockets", "Also"} {
		if got := settings(unit, key); got != nil {
			t.Errorf("%s: %q, want none", key, got)
		}
	}
	for _, name := range []string{"sluice.socket", "sluice-tls.socket"} {
		if got := settings(readDeploy(t, name), "WantedBy"); !slices.Equal(got, []string{"sockets.target sluice.service"}) {
			t.Errorf("%s is wanted by %q", name, got)
		}
	}
}

// What the unit and its environment file set, or propose in a comment, exists,
// and together it is a valid configuration.
func TestUnitSettings(t *testing.T) {
	t.Parallel()
	known := map[string]bool{"GOMEMLIMIT": true}
	for _, v := range config.Variables() {
		known[v.Env] = true
	}
	env := map[string]string{}
	lines := settings(readDeploy(t, "sluice.service"), "Environment")
	for line := range strings.SplitSeq(readDeploy(t, "sluice.env"), "\n") {
		comment, isComment := strings.CutPrefix(line, "#")
		if !isComment || strings.Contains(comment, "=") && !strings.Contains(comment, " ") {
			lines = append(lines, line)
		}
	}
	for _, line := range lines {
		name, value, _ := strings.Cut(line, "=")
		if name == "" {
			continue
		}
		if bare, isComment := strings.CutPrefix(name, "#"); isComment {
			name = bare
		} else {
			env[name] = value
		}
		if !known[name] {
			t.Errorf("no such setting: %q", name)
		}
	}
	if env["AEP_TOKEN_FILE"] != "/etc/sluice/tokens" || env["AEP_HOST"] != "127.0.0.1" {
		t.Errorf("the unit sets %q", env)
	}
	if _, err := config.FromEnv(func(name string) (string, bool) { v, ok := env[name]; return v, ok }); err != nil {
		t.Error(err)
	}
}

// systemd itself finds nothing to complain about.
func TestUnitVerifies(t *testing.T) {
	t.Parallel()
	binary, err := exec.LookPath("systemd-analyze")
	if err != nil {
		t.Skip("systemd-analyze is not installed")
	}
	path := filepath.Join(t.TempDir(), "sluice.service")
	unit := exchange(t, readDeploy(t, "sluice.service"), "ExecStart=/usr/local/bin/sluice ", "ExecStart=/bin/true ")
	if err := os.WriteFile(path, []byte(unit), 0o600); err != nil {
		t.Fatal(err)
	}
	args := []string{"verify", "--man=no", path}
	for _, name := range []string{"sluice.socket", "sluice-tls.socket"} {
		socket := filepath.Join(filepath.Dir(path), name)
		if err := os.WriteFile(socket, []byte(readDeploy(t, name)), 0o600); err != nil {
			t.Fatal(err)
		}
		args = append(args, socket)
	}
	out, err := exec.Command(binary, args...).CombinedOutput()
	if err != nil || len(out) != 0 {
		t.Errorf("systemd-analyze verify: %v\n%s", err, out)
	}
}

// Covers R961.
func TestSocketUnitIsNamedTLS(t *testing.T) {
	if got := settings(readDeploy(t, "sluice-tls.socket"), "FileDescriptorName"); !slices.Equal(got, []string{config.KindTLS}) {
		t.Errorf("FileDescriptorName: %q", got)
	}
}

// The socket unit listens where the proxies connect, on loopback only.
func TestSameHostFilesUseLoopback(t *testing.T) {
	t.Parallel()
	const addr = "127.0.0.1:8787"
	if got := settings(readDeploy(t, "sluice.socket"), "ListenStream"); !slices.Equal(got, []string{addr}) {
		t.Errorf("ListenStream: %q, want %s", got, addr)
	}
	for _, kind := range proxyKinds {
		if text := readDeploy(t, kind.snippet); !strings.Contains(text, addr) || !strings.Contains(text, "AEP_HOST=127.0.0.1") {
			t.Errorf("%s does not show the relay on loopback", kind.snippet)
		}
	}
}

// Cloud load balancers reuse an idle connection for 600 s. A proxy behind one
// must not close it first.
func TestProxiesOutlastLoadBalancers(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ name, pattern string }{
		{"nginx.conf", `(?s)\nserver \{.*\n +keepalive_timeout +(\w+);`},
		{"Caddyfile", `\n\s+idle (\w+)`},
		{"haproxy.cfg", `\n +timeout http-keep-alive +(\w+)`},
		{"haproxy.cfg", `\n +timeout client +(\w+)`},
	} {
		match := regexp.MustCompile(c.pattern).FindStringSubmatch(readDeploy(t, c.name))
		if match == nil {
			t.Errorf("%s sets no keep-alive time for clients", c.name)
		} else if d, err := time.ParseDuration(match[1]); err != nil || d <= 600*time.Second {
			t.Errorf("%s keeps idle clients for %s, want more than 600 s", c.name, match[1])
		}
	}
}

// The final stage has certificate authorities where crypto/x509 looks first.
func TestImageHasCertificateAuthorities(t *testing.T) {
	t.Parallel()
	const bundle = "/etc/ssl/certs/ca-certificates.crt"
	_, image, _ := strings.Cut(readDeploy(t, "Dockerfile"), "\nFROM scratch")
	if !strings.Contains(image, "\nCOPY --from=build "+bundle+" "+bundle+"\n") {
		t.Errorf("the image lacks %s", bundle)
	}
}

// The final stage has the licenses, and the build gets the files that make them.
func TestImageHasLicenses(t *testing.T) {
	t.Parallel()
	build, image, _ := strings.Cut(readDeploy(t, "Dockerfile"), "\nFROM scratch")
	if !strings.Contains(build, " .ci/packaging/licenses >THIRD_PARTY_LICENSES\n") ||
		!strings.Contains(image, "\nCOPY --from=build /src/LICENSE /src/NOTICE /src/THIRD_PARTY_LICENSES /\n") {
		t.Error("the image lacks the licenses")
	}
	for _, name := range []string{"LICENSE", "NOTICE", ".ci/packaging/licenses"} {
		if !strings.Contains(readDeploy(t, "Dockerfile.dockerignore"), "\n!"+name+"\n") {
			t.Errorf("Dockerfile.dockerignore leaves out %s", name)
		}
	}
}

// The image is built as "make build" builds.
func TestDockerfile(t *testing.T) {
	t.Parallel()
	dockerfile := readDeploy(t, "Dockerfile")
	makefile := readDeploy(t, "../../Makefile")
	makefile = strings.ReplaceAll(makefile, " := ", "=")
	for _, flag := range []string{"CGO_ENABLED=0", "-trimpath", "-buildvcs=false", "-X main.buildVersion=", "-X main.buildCommit=", "./cmd/sluice"} {
		if !strings.Contains(dockerfile, flag) || !strings.Contains(makefile, flag) {
			t.Errorf("%s is not in both Dockerfile and Makefile", flag)
		}
	}
	for line := range strings.SplitSeq(readDeploy(t, "Dockerfile.dockerignore"), "\n") {
		if name, ok := strings.CutPrefix(line, "!"); ok {
			if _, err := os.Stat(filepath.Join("..", "..", "..", name)); err != nil {
				t.Errorf("Dockerfile.dockerignore: %v", err)
			}
		}
	}
}
