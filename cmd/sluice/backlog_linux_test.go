package main

import (
	"net"
	"regexp"
	"syscall"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// As during a restart, clients arrive at a socket that nobody serves yet.
// Covers R1920.
func TestOverflowShowsInLogMetricAndDoctor(t *testing.T) {
	socket := holdSocket(t, "tcp", "127.0.0.1:0")
	const queueLimit = 4
	if err := syscall.Listen(int(socket.file.Fd()), queueLimit); err != nil {
		t.Fatal(err)
	}
	for range queueLimit + 1 {
		c, err := net.Dial("tcp", socket.addr.String())
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
	}
	dialOnce(t, socket.addr.(*net.TCPAddr).Port)

	cmd := activate(t, []string{"SLUICE_ADMIN=127.0.0.1:0"}, socket)
	defer terminate(t, cmd)
	log := cmd.Stderr.(*relaytest.LogBuffer)
	warning := regexp.MustCompile(`(?s)admin listener.* addr=(\S+).*accept queue overflowed.*net\.core\.somaxconn.* dropped=[1-9]\d* queue_limit=4\n`)
	poll.Until(t, "the warning", func() bool { return warning.MatchString(log.String()) })
	admin := warning.FindStringSubmatch(log.String())[1]

	o := sluice.Run(t, nil, nil, "doctor", "--quick", "--timeout", "1m", "--admin", admin, "--url", socket.addr.String())
	if !regexp.MustCompile(`(?is)warn +backlog .* dropped: [1-9].*net\.core\.somaxconn.*ok +drain `).MatchString(o.Stdout) {
		t.Errorf("doctor printed:\n%s", o.Stdout)
	}
}

// dialOnce sends one SYN to a port on loopback, and gives up.
func dialOnce(t *testing.T, port int) {
	t.Helper()
	fd, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM|syscall.SOCK_NONBLOCK|syscall.SOCK_CLOEXEC, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer syscall.Close(fd)
	if err := syscall.Connect(fd, &syscall.SockaddrInet4{Addr: [4]byte{127, 0, 0, 1}, Port: port}); err != syscall.EINPROGRESS {
		t.Fatal(err)
	}
}
