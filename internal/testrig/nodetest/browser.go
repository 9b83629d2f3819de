package nodetest

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/testrig/poll"
)

// BrowserDriver is what a script needs to control the browser of OpenBrowser, to
// check a page's accessibility, and to be a client of the relay.
var BrowserDriver = Packages{Names: []string{"playwright-core", "axe-core", "ws"}}

// Chromium returns the path of the browser. It skips the test if the browser is
// not installed, or outside "make test-clients".
func Chromium(t testing.TB) string {
	t.Helper()
	if os.Getenv(clientsVariable) == "" {
		t.Skipf("%s is not set: run make test-clients", clientsVariable)
	}
	for _, name := range []string{"chromium", "chromium-browser"} {
		if path, err := exec.LookPath(name); err == nil {
			return path
		}
	}
	t.Skip("chromium is not installed")
	return ""
}

// OpenPage opens a URL in a new headless Chromium, which is killed with its
// child processes when the test ends. The browser reaches 127.0.0.1 only: names
// under .example resolve to it, and no other name resolves. It accepts the
// self-signed certificates of test servers.
func OpenPage(t testing.TB, url string) {
	t.Helper()
	launch(t, url)
}

// OpenBrowser is like OpenPage for a browser that a script controls. It returns
// the URL of the DevTools endpoint.
func OpenBrowser(t testing.TB) string {
	t.Helper()
	dir := launch(t, "--remote-debugging-port=0", "about:blank")
	var port string
	if poll.Within(waitTimeout, func() (complete bool) {
		text, _ := os.ReadFile(filepath.Join(dir, "DevToolsActivePort")) // missing until it listens
		port, _, complete = strings.Cut(string(text), "\n")
		return complete
	}) {
		return "http://127.0.0.1:" + port
	}
	t.Fatalf("Chromium did not start within %v", waitTimeout)
	return ""
}

// launch starts Chromium and returns its profile directory.
func launch(t testing.TB, extra ...string) string {
	t.Helper()
	path := Chromium(t)
	dir, err := os.MkdirTemp("", "sluice-browser")
	if err != nil {
		t.Fatal(err)
	}
	args := []string{
		"--headless", "--disable-gpu", "--disable-dev-shm-usage", "--disable-quic", "--no-first-run",
		"--disable-background-networking", "--disable-component-update", "--disable-sync", "--no-proxy-server",
		"--host-resolver-rules=MAP *.example 127.0.0.1, MAP * ~NOTFOUND, EXCLUDE 127.0.0.1",
		// Each window would start a spare renderer, and one for its toolbar.
		"--disable-features=SpareRendererForSitePerProcess,InitialWebUI,WebUIReloadButton," +
			"WebUIOmniboxPopup,WebUIOmniboxAimPopup,PreloadTopChromeWebUI",
		"--ignore-certificate-errors", "--user-data-dir=" + dir,
	}
	if os.Geteuid() == 0 { // Chromium does not start as root with its sandbox
		args = append(args, "--no-sandbox")
	}
	cmd := exec.Command(path, append(args, extra...)...)
	cmd.Env = append(os.Environ(), "TMPDIR="+dir) // a killed browser leaves files there
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL)
		_ = cmd.Wait() // it was killed
		// Its children end a moment later and may write until then.
		poll.Within(5*time.Second, func() bool { return os.RemoveAll(dir) == nil })
	})
	return dir
}
