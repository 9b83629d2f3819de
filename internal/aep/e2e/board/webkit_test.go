package board

import (
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"syscall"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/fixture"
	"github.com/sluice-relay/sluice/internal/testrig/nodetest"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/process"
	"github.com/sluice-relay/sluice/internal/testrig/testrelay"
)

func TestWebKit(t *testing.T) {
	driver := os.Getenv("SLUICE_WEBKIT_DRIVER")
	if driver == "" {
		t.Skip("run make test-webkit")
	}
	modules := nodetest.BrowserDriver.Modules(t)
	foreign := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, "<!doctype html><title>Another site</title>")
	}))
	t.Cleanup(foreign.Close)

	for _, scenario := range []string{"aPhoneAnswers", "aFieldStaysInPlace", "aFirstQuestionShowsWhole", "theClientRunsInAPage"} {
		t.Run(scenario, func(t *testing.T) {
			settings := []string{
				testrelay.Access(t, grants), "SLUICE_SURFACES=aep", "SLUICE_HISTORY=64MiB",
				"SLUICE_DATA=" + t.TempDir(), "AEP_PORT=" + testrelay.FixedPort(t),
			}
			relay := testrelay.SpawnKilled(t, settings...)
			script := nodetest.Run(t, modules, map[string]string{
				"scenario": scenario, "webDriver": startWebKit(t, driver), "relay": "http://" + relay.Addr, "foreign": foreign.URL,
			}, "webkit.mjs", "webdriver.mjs", "agent.mjs", "setup.mjs")
			var line string
			for script.Next(&line); line != "passed"; script.Next(&line) {
				switch line {
				case "busy":
				case "kill":
					relay.Kill()
				case "start":
					relay = testrelay.SpawnKilled(t, settings...)
				default:
					t.Fatal(line)
				}
			}
			testrelay.CheckLog(t, relay)
		})
	}
}

// startWebKit starts WebKitGTK's driver and returns its URL. The browser has no
// headless mode, so it gets a display of its own.
func startWebKit(t *testing.T, program string) string {
	screen, err := process.Start(exec.Command("Xvfb", "-displayfd", "1", "-screen", "0", "1600x1100x24", "-nolisten", "tcp"))
	fixture.NoError(t, err)
	t.Cleanup(func() { _ = screen.Stop() })
	display, err := screen.ReadLine()
	fixture.NoError(t, err)

	home := t.TempDir()
	port := testrelay.FixedPort(t)
	cmd := exec.Command(program, "--host=127.0.0.1", "--port="+port)
	cmd.Env = []string{
		"DISPLAY=:" + display, "HOME=" + home, "TMPDIR=" + home, "XDG_RUNTIME_DIR=" + home, "PATH=" + os.Getenv("PATH"), "LANG=C.UTF-8",
		// There is neither a desktop nor a GPU.
		"NO_AT_BRIDGE=1", "GTK_A11Y=none", "GSETTINGS_BACKEND=memory", "GIO_USE_PROXY_RESOLVER=dummy",
		"WEBKIT_DISABLE_COMPOSITING_MODE=1", "WEBKIT_DISABLE_DMABUF_RENDERER=1", "GSK_RENDERER=cairo",
	}
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	driver, err := process.Start(cmd)
	fixture.NoError(t, err)
	t.Cleanup(func() {
		_ = syscall.Kill(-driver.PID(), syscall.SIGKILL)
		_ = driver.Wait() // it was killed
		poll.Within(patience, func() bool { return os.RemoveAll(home) == nil })
	})
	fixture.NoError(t, driver.AwaitListener(t.Context(), "tcp", "127.0.0.1:"+port))
	return "http://127.0.0.1:" + port
}
