package clients

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/auth/signed"
	"github.com/sluice-relay/sluice/internal/testrig/nodetest"
	"github.com/sluice-relay/sluice/internal/testrig/slow"
)

// The versions that docs/clients.md names.
const (
	oldestNode     = "26.1.0"
	newestNode     = "26.10.0"
	denoVersion    = "2.8.0"
	workerdVersion = "1.20270101.1"
	viteVersion    = "8.4.6"
)

// hostTools have their versions apart, so that "make check-js" does not install them.
var hostTools = nodetest.Packages{Names: []string{"workerd@" + workerdVersion, "vite@" + viteVersion}}

// workerdConfig lets the worker reach loopback only.
const workerdConfig = `using Workerd = import "/workerd/workerd.capnp";
const config :Workerd.Config = (services = [
	(name = "internet", network = (allow = ["local"])),
	(name = "main", worker = (
		modules = [
			(name = "worker.mjs", esModule = embed "worker.mjs"),
			(name = "scenario.mjs", esModule = embed "scenario.mjs"),
			(name = "@sluice-relay/client", esModule = embed "node_modules/@sluice-relay/client/client.mjs"),
		],
		bindings = [(name = "RELAY", text = %q), (name = "TOKEN", text = %q)],
		%s
	)),
]);
`

// Covers R4600, R4601, R2752.
func TestEachHostPublishesAsksAndFollows(t *testing.T) {
	slow.Only(t)
	t.Parallel()
	inProcess := func(name, pkg, program string, flags ...string) {
		t.Run(name, func(t *testing.T) {
			path := filepath.Join(condaPackage(t, pkg), "bin", program)
			runScenario(t, func(_, address, token string) []string {
				return append(append([]string{path}, flags...), "process.mjs", address, token)
			})
		})
	}
	inProcess("oldest node", "nodejs="+oldestNode, "node")
	inProcess("newest node", "nodejs="+newestNode, "node")
	inProcess("deno with only the network", "deno="+denoVersion, "deno", "run", "--no-prompt", "--allow-net=127.0.0.1")
	inProcess("deno with a process", "deno="+denoVersion, "deno", "run", "--no-prompt", "--allow-net=127.0.0.1", "-ERS")

	for name, compatibility := range map[string]string{
		"no process":          `compatibilityDate = "2024-09-23"`,
		"some Node's modules": `compatibilityDate = "2025-04-01", compatibilityFlags = ["nodejs_compat"]`,
		"all Node's modules":  `compatibilityDate = "2026-11-01"`,
	} {
		t.Run("workerd with "+name, func(t *testing.T) {
			workerd := filepath.Join(hostTools.Modules(t), ".bin", "workerd")
			runScenario(t, func(app, address, token string) []string {
				config := fmt.Appendf(nil, workerdConfig, address, token, compatibility)
				must(t, os.WriteFile(filepath.Join(app, "config.capnp"), config, 0o600))
				return []string{workerd, "test", "config.capnp", "main"}
			})
		})
	}
}

// Covers R4603.
func TestThePackedPackageBuildsInVite(t *testing.T) {
	slow.Only(t)
	t.Parallel()
	vite := filepath.Join(hostTools.Modules(t), ".bin", "vite")
	app := installedApp(t)
	must(t, os.WriteFile(filepath.Join(app, "index.html"), []byte(`<script type="module" src="./page.mjs"></script>`), 0o600))
	if _, warnings := runIn(t, app, vite, "build"); warnings != "" {
		t.Errorf("Vite warns:\n%s", warnings)
	}
	assets, err := filepath.Glob(filepath.Join(app, "dist", "assets", "*"))
	must(t, err)
	if len(assets) != 1 {
		t.Errorf("the build has the assets %v, want one script", assets)
	}
}

// runScenario runs testdata/hosts/scenario.mjs with the command of one host.
func runScenario(t *testing.T, command func(app, address, token string) []string) {
	team := newTeam(t, "node", nil)
	team.start()
	token := team.sign(signed.Claims{Subject: "alice"})
	app := installedApp(t)
	got, _ := runIn(t, app, command(app, startWatchfulProxy(t, team.plain), token)...)
	const conversation = "allow session.started attention.requested attention.answered attention.resolved session.ended\n"
	if want := conversation + conversation + "2 sessions\nunauthorized\n"; got != want {
		t.Errorf("the scenario prints\n%s\nwant\n%s", got, want)
	}
}

// startWatchfulProxy returns the address of a proxy that demands each token in a header.
// A request for /disconnect ends all others.
func startWatchfulProxy(t *testing.T, relay string) string {
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: relay})
	proxy.ErrorLog = log.New(io.Discard, "", 0)
	var open sync.Map // of *http.Request to context.CancelFunc
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/disconnect" {
			for _, cancel := range open.Range {
				cancel.(context.CancelFunc)()
			}
			return
		}
		if r.URL.Query().Has("access_token") || r.Header.Get("Authorization") == "" {
			t.Errorf("the request for %s does not have its token in a header only", r.URL.Path)
		}
		ctx, cancel := context.WithCancel(r.Context())
		defer cancel()
		open.Store(r, cancel)
		defer open.Delete(r)
		proxy.ServeHTTP(w, r.WithContext(ctx))
	}))
	t.Cleanup(server.Close)
	return server.URL
}

// installedApp returns a directory with the files of testdata/hosts and the packed client.
func installedApp(t *testing.T) string {
	app := t.TempDir()
	must(t, os.CopyFS(app, os.DirFS("testdata/hosts")))
	must(t, os.WriteFile(filepath.Join(app, "package.json"), []byte("{}"), 0o600))
	runIn(t, ".", "../../../.ci/packaging/npm", "1.2.3", app)
	runIn(t, app, "npm", "install", "--offline", "--no-audit", "--no-fund", "./sluice-relay-client-1.2.3.tgz")
	return app
}

// condaPackage installs a package of conda-forge once, and returns its prefix.
func condaPackage(t *testing.T, pkg string) string {
	dir := os.Getenv("SLUICE_CLIENTS")
	if dir == "" {
		t.Skip("SLUICE_CLIENTS is not set: run make test-clients")
	}
	// The underscore hides the directory from the go command.
	prefix := filepath.Join(dir, "_"+strings.ReplaceAll(pkg, "=", "-"))
	marker := filepath.Join(prefix, "installed")
	if _, err := os.Stat(marker); err == nil {
		return prefix
	}
	if _, err := exec.LookPath("micromamba"); err != nil {
		t.Skip("micromamba is not installed")
	}
	runIn(t, ".", "micromamba", "create", "-y", "-q", "-p", prefix, "-c", "conda-forge", pkg)
	must(t, os.WriteFile(marker, nil, 0o600))
	return prefix
}

// runIn runs a command that must succeed.
func runIn(t *testing.T, dir string, command ...string) (stdout, stderr string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	var out, errs bytes.Buffer
	cmd := exec.CommandContext(ctx, command[0], command[1:]...)
	cmd.Dir = dir
	cmd.Env = append(os.Environ(), "DENO_NO_UPDATE_CHECK=1")
	cmd.Stdout = &out
	cmd.Stderr = &errs
	cmd.WaitDelay = 5 * time.Second
	if err := cmd.Run(); err != nil {
		t.Fatalf("%s: %v\n%s%s", command[0], err, &out, &errs)
	}
	return out.String(), errs.String()
}
