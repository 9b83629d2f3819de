package signin

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/sluice-relay/sluice/internal/lib/platform"
)

// browserPatience covers a browser's first start on a slow machine.
const browserPatience = time.Minute

// ErrNoBrowser means that the environment has no browser to start.
var ErrNoBrowser = errors.New("no browser found")

// Browser is the user's web browser.
type Browser struct {
	// Environ is the environment, as os.Environ returns it. It selects the browser,
	// which inherits it without Sluice's own variables.
	Environ []string
}

// Open shows the board at address, signed in with token unless that is empty
// (R1143). It returns once the browser has taken the token, and leaves the browser
// running. The error may be ErrNoBrowser.
func (b Browser) Open(ctx context.Context, address, token string) error {
	// On WSL the browser is a Windows program, whose sockets Linux does not list.
	h, err := listen(signedIn(address, token), b.variable("WSL_DISTRO_NAME") == "")
	if err != nil {
		return err
	}
	defer h.close()
	cmd := b.command(runtime.GOOS, h.address)
	if cmd == nil || cmd.Err != nil {
		return ErrNoBrowser
	}
	cmd.Env = slices.DeleteFunc(append([]string{}, b.Environ...), func(pair string) bool {
		hasToken := token != "" && strings.HasSuffix(pair, "="+token)
		return strings.HasPrefix(pair, "AEP") || strings.HasPrefix(pair, "SLUICE_") || hasToken
	})
	cmd.SysProcAttr = platform.Detached()
	if err := cmd.Start(); err != nil {
		return fmt.Errorf("start the browser: %w", err)
	}
	failed := make(chan error, 1)
	go func() { // until the browser ends; a mere launcher ends at once, with success
		if err := cmd.Wait(); err != nil {
			failed <- fmt.Errorf("%s: %w", cmd.Args[0], err)
		}
	}()
	ctx, cancel := context.WithTimeoutCause(ctx, browserPatience, fmt.Errorf("the browser did not open the address within %v", browserPatience))
	defer cancel()
	select {
	case <-h.taken:
		return nil
	case err := <-failed:
		if h.used.Load() {
			return nil
		}
		return err
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// command returns the command that opens address on a system, or nil.
func (b Browser) command(system, address string) *exec.Cmd {
	switch {
	case b.variable("BROWSER") != "":
		return chosenCommand(b.variable("BROWSER"), system, address)
	case b.variable("DISPLAY") == "" && b.variable("SSH_CONNECTION") != "":
		return nil // a window would open on a screen that the user does not see
	case system == "darwin":
		// Unlike open(1), this keeps the address from other users' ps.
		cmd := exec.Command("/usr/bin/osascript", "-")
		cmd.Stdin = strings.NewReader(`open location "` + address + `"`)
		return cmd
	case system == "windows":
		return exec.Command("rundll32", "url.dll,FileProtocolHandler", address)
	case b.variable("WSL_DISTRO_NAME") != "":
		return exec.Command("rundll32.exe", "url.dll,FileProtocolHandler", address)
	case b.variable("DISPLAY") != "" || b.variable("WAYLAND_DISPLAY") != "":
		return exec.Command("xdg-open", address)
	}
	return nil
}

// chosenCommand follows the convention of BROWSER: the first command of the list
// that exists, with the address in place of %s or at the end.
func chosenCommand(list, system, address string) *exec.Cmd {
	separator := ":"
	if system == "windows" {
		separator = ";"
	}
	for entry := range strings.SplitSeq(list, separator) {
		words := strings.Fields(entry)
		if _, err := exec.LookPath(entry); err == nil {
			words = []string{entry} // a path may have spaces
		}
		if !strings.Contains(entry, "%s") {
			words = append(words, "%s")
		}
		if _, err := exec.LookPath(words[0]); err == nil {
			for i := range words {
				words[i] = strings.ReplaceAll(words[i], "%s", address)
			}
			return exec.Command(words[0], words[1:]...)
		}
	}
	return nil
}

func (b Browser) variable(name string) string {
	for _, pair := range slices.Backward(b.Environ) {
		if value, ok := strings.CutPrefix(pair, name+"="); ok {
			return value
		}
	}
	return ""
}
