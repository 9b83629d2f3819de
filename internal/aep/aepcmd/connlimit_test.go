package aepcmd

import (
	"bytes"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/auth"
	"github.com/sluice-relay/sluice/internal/client/cmdline"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// runOverlapping runs the commands whose requests overlap. None may mention a refusal.
func (s *steering) runOverlapping(url func() string) {
	s.t.Helper()
	for _, c := range [][2]string{
		{"sessions", "\nab1 "},
		{"timeline blog", "^session cd1 "},
		{"control cancel --session blog", "^accepted"},
		{"control pause --session blog", "^accepted"},
		{`control pause --yes --filter {"session":["ab1","cd1"]}`, "(?s)accepted.*accepted"},
		{"control respond --option allow --yes --session blog", "^accepted"},
		{"control respond --option allow --attention e1004 --session cd1", "^accepted"},
	} {
		o := sluice.Run(s.t, nil, s.env, append(strings.Fields(c[0]), "--url", url())...)
		said := o.Stdout + o.Stderr
		hasComplaint := strings.Contains(said, "the relay answers") || strings.Contains(said, "warning")
		if o.Code != cmdline.ExitOK || hasComplaint || !regexp.MustCompile(c[1]).MatchString(o.Stdout) {
			s.t.Errorf("%s: %+v", c[0], o)
		}
	}
}

// Covers R4460 and R4462.
func TestCommandsWorkBehindNginxsLimit(t *testing.T) {
	t.Parallel()
	relaytest.EachConnLimit(t, func(t *testing.T, front func(string) string) {
		s := newSteering(t)
		s.emit("cd1", "attention.requested", pushQuestion)
		url := front(s.addr)
		s.runOverlapping(func() string { return url })
	})
}

// Idle connections count here, unlike at nginx. Covers R4460 and R4462.
func TestCommandsWorkAtTheLimitOfAnAddress(t *testing.T) {
	t.Parallel()
	s := newSteering(t)
	s.emit("cd1", "attention.requested", pushQuestion)
	s.runOverlapping(func() string { return relaytest.StartOneConnection(t, s.addr) })
}

// Covers R4462.
func TestLoginWorksAtTheLimitOfAnAddress(t *testing.T) {
	t.Parallel()
	s := newOwnedSteering(t, "")
	url := relaytest.StartOneConnection(t, s.addr)
	s.env = []string{"HOME=" + t.TempDir()}
	s.stdin = strings.NewReader(auth.Invitation{URL: url, Token: tokenOf("ann"), AdapterToken: tokenOf("ann/adapter")}.Encode())
	s.run("login "+url, cmdline.ExitOK, "^Logged in", "")
}

// Covers R4461.
func TestSessionsGivesUpAtABusyRelay(t *testing.T) {
	t.Parallel()
	var requests atomic.Int32
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		requests.Add(1)
		w.WriteHeader(http.StatusServiceUnavailable)
	}))
	defer server.Close()
	o := sluice.Run(t, nil, nil, "sessions", "--url", server.URL)
	if o.Code != cmdline.ExitFailed || !strings.Contains(o.Stderr, "503") || requests.Load() > 9 {
		t.Errorf("%+v after %d requests", o, requests.Load())
	}
}

// heldSocket calls hold before it passes on the end of a run.
type heldSocket struct {
	io.ReadWriteCloser
	hold func()
}

func (s heldSocket) Read(p []byte) (int, error) {
	n, err := s.ReadWriteCloser.Read(p)
	if bytes.Contains(p[:n], []byte(`"type":"run.cancelled"`)) {
		s.hold()
	}
	return n, err
}

// Covers R4437.
func TestWaitDelaysNoCommandAfterAPassingRefusal(t *testing.T) {
	t.Parallel()
	s := newSteering(t)
	s.startAgent("ef1", "docs", "control.cancel")
	var sockets atomic.Int32
	awaitAll := func() {
		if !poll.Within(20*time.Second, func() bool { return sockets.Load() >= 6 }) {
			t.Error("a command waits until another is completed")
		}
	}
	relay := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: s.addr})
	relay.ModifyResponse = func(r *http.Response) error {
		if socket, ok := r.Body.(io.ReadWriteCloser); ok {
			r.Body = heldSocket{socket, awaitAll}
		}
		return nil
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		// The first two sockets are the roster's, and the one that is opened ahead for one command.
		if r.URL.Path == "/socket" && slices.Contains([]int32{3, 4}, sockets.Add(1)) {
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		relay.ServeHTTP(w, r)
	}))
	defer server.Close()
	s.run(`control cancel --yes --wait --filter {"session":["ab1","cd1","ef1"]} --url `+server.URL, cmdline.ExitOK, "accepted", "")
}
