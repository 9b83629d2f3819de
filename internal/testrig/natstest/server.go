package natstest

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/lib/platform"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
)

const programVariable = "SLUICE_NATS_SERVER"

// Cluster is one server, or several that form a cluster.
type Cluster struct {
	Servers []*Server
}

// Server is a NATS server. It keeps its addresses and its data over restarts.
type Server struct {
	Name string
	Addr string // host and port for clients
	Dir  string // JetStream's files

	t                      testing.TB
	monitor, route, config string
	cmd                    *exec.Cmd
}

// Program returns the path of nats-server, or skips the test.
func Program(t testing.TB) string {
	t.Helper()
	path := os.Getenv(programVariable)
	if path == "" {
		t.Skipf("%s is not set: run make test-cluster", programVariable)
	}
	return path
}

// Start starts n servers and waits until JetStream is available. It adds the
// given lines to each server's configuration. The servers end with the test.
func Start(t testing.TB, n int, lines ...string) *Cluster {
	t.Helper()
	Program(t)
	c := new(Cluster)
	var routes []string
	for i := range n {
		dir := t.TempDir()
		s := &Server{
			Name: fmt.Sprint("nats", i), Addr: Reserve(t), Dir: filepath.Join(dir, "data"),
			t: t, monitor: Reserve(t), route: Reserve(t), config: filepath.Join(dir, "nats.conf"),
		}
		c.Servers = append(c.Servers, s)
		routes = append(routes, `"nats://`+s.route+`"`)
	}
	for _, s := range c.Servers {
		text := fmt.Sprintf("server_name: %s\nlisten: %q\nhttp: %q\n", s.Name, s.Addr, s.monitor)
		if n > 1 {
			text += fmt.Sprintf("cluster {name: test, listen: %q, routes: [%s]}\n", s.route, strings.Join(routes, ","))
		}
		if err := os.WriteFile(s.config, []byte(text+strings.Join(lines, "\n")), 0o600); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(s.Kill)
		s.Start()
	}
	c.WaitReady()
	return c
}

// Reserve returns a loopback address that the kernel assigns to nobody else
// during the test. The socket never listens, so a server can share its port.
// Only Linux allows that; elsewhere the port is just free for now.
func Reserve(t testing.TB) string {
	check := func(err error) {
		if err != nil {
			t.Fatalf("reserve a port: %v", err)
		}
	}
	syscall.ForkLock.RLock()
	fd, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM, 0)
	if err == nil {
		syscall.CloseOnExec(fd)
	}
	syscall.ForkLock.RUnlock()
	check(err)
	if release := func() { check(syscall.Close(fd)) }; runtime.GOOS == "linux" {
		t.Cleanup(release)
	} else {
		defer release()
	}
	check(syscall.Bind(fd, &syscall.SockaddrInet4{Addr: [4]byte{127, 0, 0, 1}}))
	check(syscall.SetsockoptInt(fd, syscall.SOL_SOCKET, syscall.SO_REUSEADDR, 1))
	addr, err := syscall.Getsockname(fd)
	check(err)
	return fmt.Sprint("127.0.0.1:", addr.(*syscall.SockaddrInet4).Port)
}

// URL returns a value for SLUICE_CLUSTER.
func (c *Cluster) URL() string {
	var addrs []string
	for _, s := range c.Servers {
		addrs = append(addrs, s.Addr)
	}
	return "nats://" + strings.Join(addrs, ",")
}

// WaitReady waits until every running server is healthy and has caught up.
func (c *Cluster) WaitReady() {
	for _, s := range c.Servers {
		s.await("a healthy server", func() bool { return s.cmd == nil || s.get("/healthz", new(any)) })
	}
}

// Leader waits until a running server leads a stream that is no key-value bucket, and
// returns that server.
func (c *Cluster) Leader() *Server {
	return c.leader(func(stream string) bool { return !isBucket(stream) })
}

// BucketLeader is like Leader for a key-value bucket.
func (c *Cluster) BucketLeader() *Server { return c.leader(isBucket) }

// LeaderOf is like Leader for the stream of that name.
func (c *Cluster) LeaderOf(name string) *Server {
	return c.leader(func(stream string) bool { return stream == name })
}

func isBucket(stream string) bool { return strings.HasPrefix(stream, "KV_") }

func (c *Cluster) leader(matches func(stream string) bool) (leader *Server) {
	c.Servers[0].await("a stream leader", func() bool {
		for _, s := range c.Servers {
			if s.cmd != nil && (len(c.Servers) == 1 || s.leads(matches)) {
				leader = s
			}
		}
		return leader != nil
	})
	return leader
}

func (s *Server) leads(matches func(stream string) bool) bool {
	var report struct {
		Accounts []struct {
			Streams []struct {
				Name    string
				Cluster struct{ Leader string }
			} `json:"stream_detail"`
		} `json:"account_details"`
	}
	s.get("/jsz?streams=true", &report)
	for _, account := range report.Accounts {
		for _, stream := range account.Streams {
			if stream.Cluster.Leader == s.Name && matches(stream.Name) {
				return true
			}
		}
	}
	return false
}

// Start starts a server that was killed or stopped. It does not wait for it.
func (s *Server) Start() {
	cmd := exec.Command(Program(s.t), "-c", s.config, "-js", "-sd", s.Dir, "-l", s.config+".log")
	cmd.SysProcAttr = platform.Attached()
	cmd.Stderr = os.Stderr
	if err := cmd.Start(); err != nil {
		s.t.Fatal(err)
	}
	s.cmd = cmd
}

// PID returns the process ID of a running server.
func (s *Server) PID() int { return s.cmd.Process.Pid }

// Kill ends the server as kill -9 does.
func (s *Server) Kill() { s.end(syscall.SIGKILL) }

// Stop shuts the server down gracefully. A leader hands over first.
func (s *Server) Stop() { s.end(syscall.SIGTERM) }

// Reload calls Server.Reload for each server.
func (c *Cluster) Reload(from, to string) {
	for _, s := range c.Servers {
		s.Reload(from, to)
	}
}

// Reload replaces a text in the server's configuration, and waits until the server has applied that.
func (s *Server) Reload(from, to string) {
	const done = "Reloaded server configuration"
	before := strings.Count(s.Log(), done)
	s.Edit(from, to)
	if err := s.cmd.Process.Signal(syscall.SIGHUP); err != nil {
		s.t.Fatal(err)
	}
	s.await("a reload", func() bool { return strings.Count(s.Log(), done) > before })
}

// Edit replaces a text in the configuration with which the server starts next.
func (s *Server) Edit(from, to string) {
	text, err := os.ReadFile(s.config)
	if err == nil {
		err = os.WriteFile(s.config, []byte(strings.ReplaceAll(string(text), from, to)), 0o600)
	}
	if err != nil {
		s.t.Fatal(err)
	}
}

// Log returns what the server has logged, in all its runs.
func (s *Server) Log() string {
	log, _ := os.ReadFile(s.config + ".log") // it has none before its first line
	return string(log)
}

func (s *Server) end(signal syscall.Signal) {
	if s.cmd != nil {
		_ = s.cmd.Process.Signal(signal) // it may have ended already
		_ = s.cmd.Wait()                 // the status is the signal
		s.cmd = nil
	}
}

// get reads a page of the monitoring port and reports whether that succeeded.
func (s *Server) get(path string, into any) bool {
	client := http.Client{Timeout: 5 * time.Second}
	resp, err := client.Get("http://" + s.monitor + path)
	if err != nil {
		return false
	}
	defer resp.Body.Close()
	return resp.StatusCode == http.StatusOK && json.NewDecoder(resp.Body).Decode(into) == nil
}

func (s *Server) await(what string, done func() bool) {
	if !poll.Within(poll.Patience, done) {
		s.t.Fatalf("timed out waiting for %s; the log of %s:\n%s", what, s.Name, s.Log())
	}
}
