package board

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/testrig/fixture"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
)

// patience runs out only when a test fails.
const patience = 90 * time.Second

// firefox is a headless Firefox, driven through Marionette. Unlike WebDriver, that
// protocol also reaches the browser's own windows, and so its notifications.
type firefox struct {
	t    *testing.T
	conn net.Conn
	in   *bufio.Reader
}

// startFirefox must run in a network namespace, where Marionette's port is its own.
func startFirefox(t *testing.T, program string, prefs map[string]any) *firefox {
	profile := t.TempDir()
	var lines strings.Builder
	for name, value := range prefs {
		fmt.Fprintf(&lines, "user_pref(%q, %#v);\n", name, value)
	}
	fixture.NoError(t, os.WriteFile(filepath.Join(profile, "user.js"), []byte(lines.String()), 0o600))
	cmd := exec.Command(program, "--headless", "--no-remote", "--marionette", "--remote-allow-system-access", "--profile", profile)
	cmd.Env = []string{"HOME=" + profile, "TMPDIR=" + profile, "PATH=" + os.Getenv("PATH"), "MOZ_CRASHREPORTER_DISABLE=1"}
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	fixture.NoError(t, cmd.Start())
	t.Cleanup(func() {
		_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL)
		_ = cmd.Wait() // it was killed
		poll.Within(patience, func() bool { return os.RemoveAll(profile) == nil })
	})

	f := &firefox{t: t}
	var err error
	poll.Within(patience, func() bool {
		f.conn, err = net.Dial("tcp", "127.0.0.1:2828")
		return err == nil
	})
	fixture.NoError(t, err)
	t.Cleanup(func() { _ = f.conn.Close() })
	f.in = bufio.NewReader(f.conn)
	f.read(new(any)) // its greeting
	f.call("WebDriver:NewSession", object{"timeouts": object{"implicit": patience.Milliseconds()}}, nil)
	return f
}

type object = map[string]any

func (f *firefox) read(message any) {
	f.t.Helper()
	fixture.NoError(f.t, f.conn.SetDeadline(time.Now().Add(2*patience)))
	var size int64
	_, err := fmt.Fscanf(f.in, "%d:", &size)
	fixture.NoError(f.t, err)
	text, err := io.ReadAll(io.LimitReader(f.in, size))
	fixture.NoError(f.t, err)
	fixture.NoError(f.t, json.Unmarshal(text, message))
}

// call runs a command, and stores its answer in result unless that is nil.
func (f *firefox) call(command string, parameters object, result any) {
	f.t.Helper()
	text, err := json.Marshal([]any{0, 1, command, parameters})
	fixture.NoError(f.t, err)
	_, err = fmt.Fprintf(f.conn, "%d:%s", len(text), text)
	fixture.NoError(f.t, err)
	var failure struct{ Error, Message string }
	f.read(&[]any{nil, nil, &failure, result})
	if failure.Error != "" {
		f.t.Fatalf("%s %v: %s: %s", command, parameters, failure.Error, failure.Message)
	}
}

// run runs the body of a function in the current tab, and returns its string.
func (f *firefox) run(script string) string {
	f.t.Helper()
	var result struct{ Value string }
	f.call("WebDriver:ExecuteScript", object{"script": script, "args": []any{}}, &result)
	return result.Value
}

// runInBrowser is run with the browser's own privileges.
func (f *firefox) runInBrowser(script string) string {
	f.t.Helper()
	f.call("Marionette:SetContext", object{"value": "chrome"}, nil)
	result := f.run(script)
	f.call("Marionette:SetContext", object{"value": "content"}, nil)
	return result
}

func (f *firefox) visit(url string) {
	f.t.Helper()
	f.call("WebDriver:Navigate", object{"url": url}, nil)
}

// click waits for the element at an XPath, and clicks it.
func (f *firefox) click(path string) {
	f.t.Helper()
	var found struct{ Value map[string]string }
	f.call("WebDriver:FindElement", object{"using": "xpath", "value": path}, &found)
	for _, id := range found.Value {
		f.call("WebDriver:ElementClick", object{"id": id}, nil)
	}
}

// await waits until read returns a text that contains want, and returns that text.
func (f *firefox) await(want string, read func() string) (got string) {
	f.t.Helper()
	found := poll.Within(patience, func() bool {
		got = read()
		return strings.Contains(got, want)
	})
	if !found {
		f.t.Fatalf("waiting for %q, got:\n%s", want, got)
	}
	return got
}

func (f *firefox) awaitText(want string) {
	f.t.Helper()
	f.await(want, func() string { return f.run(`return document.body?.innerText ?? ""`) })
}

func (f *firefox) tabs() (handles []string) {
	f.t.Helper()
	f.call("WebDriver:GetWindowHandles", object{}, &handles)
	return handles
}

// tapNotification waits for the notification that contains want, clicks it, and returns its text.
func (f *firefox) tapNotification(want string) string {
	f.t.Helper()
	return f.await(want, func() string {
		return f.runInBrowser(fmt.Sprintf(`
			let text = "";
			for (const {document} of Services.wm.getEnumerator("alert:alert")) {
				if (document.readyState !== "complete") continue; // it shows its text before it listens for clicks
				text = ["alertTitleLabel", "alertTextLabel"].map((id) => document.getElementById(id)).map((e) => e?.textContent || e?.value).join("\n");
				if (!text.includes(%q)) continue;
				document.getElementById("alertBox").click();
				break;
			}
			return text;`, want))
	})
}
