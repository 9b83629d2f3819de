package scenario

import (
	"syscall"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
	"github.com/sluice-relay/sluice/internal/testrig/testrelay"
)

// lateAdmin is a relay whose admin port is taken at first, by a socket that does not listen.
type lateAdmin struct {
	sluiceTarget
	t *testing.T
}

func (l lateAdmin) command(o *Options, at site) (args, env []string) {
	fd, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM|syscall.SOCK_CLOEXEC, 0)
	if err != nil {
		l.t.Fatal(err)
	}
	time.AfterFunc(time.Second, func() { _ = syscall.Close(fd) })
	if err := syscall.Bind(fd, &syscall.SockaddrInet4{Addr: [4]byte{127, 0, 0, 1}, Port: at.admin}); err != nil {
		l.t.Fatal(err)
	}
	return l.sluiceTarget.command(o, at)
}

func TestAStartedRelayAnswersOnItsAdminListener(t *testing.T) {
	o := Options{Relay: asServer(t, testrelay.Environ()).Relay}
	s, err := start(t.Context(), &o, lateAdmin{t: t}, false, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer s.stop()
	if _, err := relaytest.Get(s.admin, "/metrics", loadTimeout); err != nil {
		t.Error(err)
	}
}
