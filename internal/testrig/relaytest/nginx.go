package relaytest

import (
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"
)

const (
	// nginxPatience bounds nginx's start and end. It is used up only when a test fails.
	nginxPatience = time.Minute
	// requestDelay makes requests that start together overlap.
	requestDelay = 20 * time.Millisecond
)

// NginxPassOn is what a location needs for streams and WebSockets, as
// docs/deploy/nginx.conf has it.
const NginxPassOn = `
	proxy_http_version 1.1;
	proxy_set_header Upgrade $http_upgrade;
	proxy_set_header Connection $upgrade_or_nothing;
	proxy_buffering off;
	proxy_read_timeout 120s;
`

// StartNginx runs nginx in front of a relay until the test ends, on a Unix
// socket, with these directives in its location. It returns a "unix:" address.
func StartNginx(t testing.TB, upstream, location string) string {
	t.Helper()
	binary, err := exec.LookPath("nginx")
	if err != nil {
		binary, err = exec.LookPath("/usr/sbin/nginx")
	}
	if err != nil {
		t.Skip("nginx is not installed")
	}
	dir := t.TempDir()
	socket := filepath.Join(dir, "n.sock")
	var b strings.Builder
	if os.Geteuid() == 0 { // or its workers may not enter the test's directory
		b.WriteString("user root;\n")
	}
	b.WriteString("daemon off;\nworker_processes 1;\nerror_log stderr crit;\npid " + dir + "/pid;\n")
	b.WriteString("events { worker_connections 256; }\nhttp {\naccess_log off;\n")
	for _, kind := range []string{"client_body", "proxy", "fastcgi", "uwsgi", "scgi"} {
		b.WriteString(kind + "_temp_path " + filepath.Join(dir, kind) + ";\n")
	}
	b.WriteString("limit_conn_zone $pid zone=all:1m;\n") // a Unix socket's clients have no address
	b.WriteString("map $http_upgrade $upgrade_or_nothing { default upgrade; '' ''; }\n")
	b.WriteString("server {\nlisten unix:" + socket + ";\nlocation / {\nproxy_pass " + upstream + ";\n" + location + "}\n}\n}\n")
	path := filepath.Join(dir, "nginx.conf")
	if err := os.WriteFile(path, []byte(b.String()), 0o600); err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command(binary, "-e", "stderr", "-p", dir, "-c", path)
	cmd.Stderr = os.Stderr
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	exited := make(chan error, 1)
	go func() { exited <- cmd.Wait() }()
	t.Cleanup(func() {
		_ = cmd.Process.Signal(syscall.SIGTERM)
		select {
		case <-exited:
		case <-time.After(nginxPatience):
			_ = cmd.Process.Kill()
			t.Error("nginx does not end at SIGTERM")
		}
	})
	tick := time.NewTicker(5 * time.Millisecond)
	defer tick.Stop()
	for begin := time.Now(); ; <-tick.C {
		c, err := net.Dial("unix", socket)
		if err == nil {
			_ = c.Close()
			return "unix:" + socket
		}
		if time.Since(begin) > nginxPatience {
			t.Fatalf("nginx accepts no connection: %v", err)
		}
	}
}

// EachConnLimit runs a parallel subtest for each of several values of nginx's limit_conn, with
// both statuses. front starts such an nginx before the relay at addr, and returns its address.
func EachConnLimit(t *testing.T, test func(t *testing.T, front func(addr string) string)) {
	for _, c := range []struct{ limit, status int }{{6, 503}, {2, 429}, {1, 503}, {1, 429}} {
		t.Run(fmt.Sprintf("%d,%d", c.limit, c.status), func(t *testing.T) {
			t.Parallel()
			test(t, func(addr string) string {
				limit := fmt.Sprintf("limit_conn all %d;\nlimit_conn_status %d;\n", c.limit, c.status)
				return StartNginx(t, startDelay(t, addr), NginxPassOn+limit)
			})
		})
	}
}

// startDelay starts a proxy that holds each request for requestDelay, and returns its URL.
func startDelay(t testing.TB, addr string) string {
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: addr})
	proxy.Transport = &http.Transport{DisableKeepAlives: true}
	proxy.ErrorHandler = func(w http.ResponseWriter, _ *http.Request, _ error) { w.WriteHeader(http.StatusBadGateway) }
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		time.Sleep(requestDelay)
		proxy.ServeHTTP(w, r)
	}))
	t.Cleanup(server.Close)
	return server.URL
}
