package signin

import (
	"errors"
	"image"
	"image/color"
	"image/png"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/client"
	"github.com/sluice-relay/sluice/internal/client/render"
	"github.com/sluice-relay/sluice/internal/testrig/fixture"
	"github.com/sluice-relay/sluice/internal/testrig/testrelay"
)

func relayAt(t *testing.T, address string) *client.Relay {
	t.Helper()
	r, err := client.New(address, "")
	fixture.NoError(t, err)
	t.Cleanup(r.HTTP.CloseIdleConnections)
	return r
}

// Covers R1144.
func TestChoosePrefersATokenWithoutOperate(t *testing.T) {
	name, file, _ := strings.Cut(testrelay.Access(t, `grant = [
		{name = "a", token = "t-answer", may = ["observe", "control"]},
		{name = "w", token = "t-wall", may = ["observe"]},
		{name = "o", token = "t-ops", may = ["observe", "operate"]},
		{name = "p", token = "t-agent", may = ["publish"]},
	]`), "=")
	r := relayAt(t, fixture.Start(t, map[string]string{name: file, "AEP_TOKEN": "t-plain"}).Addr)
	f := func(tokens string, want Choice, refusal string) {
		t.Helper()
		got, err := Choose(t.Context(), r, strings.Fields(tokens))
		if got != want || (err == nil) != (refusal == "") || err != nil && !strings.Contains(err.Error(), refusal) {
			t.Errorf("%s: %+v, %v", tokens, got, err)
		}
	}
	f("", Choice{}, "")
	f("t-wrong t-agent t-plain t-wall t-answer", Choice{"t-answer", true, false}, "")
	f("t-plain t-wall t-ops", Choice{"t-wall", false, false}, "")
	f("t-ops t-plain", Choice{"t-plain", true, true}, "")
	f("t-agent", Choice{}, "observe")
	f("t-wrong", Choice{}, "401")
}

// Covers R1143 and SIGNIN-2.
func TestHandoverRedirectsOnce(t *testing.T) {
	h, err := listen("https://relay.example/#token=t", true)
	fixture.NoError(t, err)
	defer h.close()
	browser := relayAt(t, h.address).WithoutRedirects().HTTP
	f := func(method, address string, status int, location string) {
		t.Helper()
		req, _ := http.NewRequest(method, address, nil)
		resp, err := browser.Do(req)
		fixture.NoError(t, err)
		defer resp.Body.Close()
		if resp.StatusCode != status || resp.Header.Get("Location") != location {
			t.Errorf("%s %s: %d, %v", method, address, resp.StatusCode, resp.Header)
		}
	}
	f("GET", h.address+"x", 404, "")
	f("HEAD", h.address, 404, "")
	if runtime.GOOS == "linux" {
		other := &handover{path: "/p", target: "secret", user: os.Geteuid() + 1}
		server := httptest.NewUnstartedServer(other)
		other.self = server.Listener.Addr().(*net.TCPAddr).AddrPort()
		server.Start()
		defer server.Close()
		f("GET", server.URL+"/p", 403, "")
	}
	f("GET", h.address, 303, "https://relay.example/#token=t")
	f("GET", h.address, 410, "")
}

func TestEachSystemHasItsCommand(t *testing.T) {
	f := func(system, want string, environ ...string) {
		t.Helper()
		var got string
		if cmd := (Browser{environ}).command(system, "URL"); cmd != nil {
			got = strings.Join(cmd.Args, " ")
		}
		if got != want {
			t.Errorf("%s with %q: %q, want %q", system, environ, got, want)
		}
	}
	f("linux", "")
	f("linux", "xdg-open URL", "WAYLAND_DISPLAY=w")
	f("linux", "rundll32.exe url.dll,FileProtocolHandler URL", "WSL_DISTRO_NAME=Debian")
	f("linux", "sh --at=URL -x", "BROWSER=no-such-browser::sh --at=%s -x", "SSH_CONNECTION=c")
	f("linux", "", "BROWSER=no-such-browser", "DISPLAY=:0")
	f("darwin", "/usr/bin/osascript -")
	f("darwin", "", "SSH_CONNECTION=c")
	f("windows", "rundll32 url.dll,FileProtocolHandler URL")
}

// Covers R1145.
func TestQRRefuses(t *testing.T) {
	f := func(address, token string, width int, want string) {
		t.Helper()
		if _, err := QR(relayAt(t, address), token, render.Options{Width: width}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", address, err, want)
		}
	}
	for _, address := range []string{"https://127.0.0.2", "https://[::1]:8443", "https://LocalHost.", "https://a.localhost", "https://0.0.0.0", "unix:/s"} {
		f(address, "t", 0, "a phone cannot reach")
	}
	f("http://relay.example", "t", 0, "unencrypted")
	f("https://relay.example", "t", 20, "widen")
	f("https://relay.example", strings.Repeat("t", 4000), 0, "too long")
}

// Covers R1145.
func TestQRDecodes(t *testing.T) {
	if _, err := exec.LookPath("zbarimg"); err != nil {
		t.Skip("zbarimg is not installed")
	}
	for token, fragment := range map[string]string{"a+b&c#": "a%2Bb%26c%23", strings.Repeat("eyJ0.", 120): strings.Repeat("eyJ0.", 120)} {
		text, err := QR(relayAt(t, "https://relay.example/sluice"), token, render.Options{})
		fixture.NoError(t, err)
		const scale = 4
		var lines [][]rune
		for line := range strings.Lines(text) {
			lines = append(lines, []rune(strings.TrimSuffix(line, "\n")))
		}
		picture := image.NewGray(image.Rect(0, 0, scale*len(lines[0]), 2*scale*len(lines)))
		for y := range picture.Rect.Dy() {
			for x := range picture.Rect.Dx() {
				if !strings.ContainsRune([]string{"▀█", "▄█"}[y/scale%2], lines[y/scale/2][x/scale]) {
					picture.Set(x, y, color.White)
				}
			}
		}
		file, err := os.Create(t.TempDir() + "/code.png")
		fixture.NoError(t, err)
		fixture.NoError(t, errors.Join(png.Encode(file, picture), file.Close()))
		got, err := exec.Command("zbarimg", "--quiet", "--raw", "--nodbus", file.Name()).Output()
		if want := "https://relay.example/sluice/#token=" + fragment + "\n"; string(got) != want {
			t.Errorf("decoded %q, %v; want %q", got, err, want)
		}
	}
}
