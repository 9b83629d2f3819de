package netloop

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"
)

// loopbackTries limits the retries when the port assigned on 127.0.0.1 is taken
// on ::1.
const loopbackTries = 64

// address is a parsed element of Config.Addrs.
type address struct {
	path string // of a Unix socket, else empty
	host string
	port string
}

func parseAddr(s string) (address, error) {
	if path, ok := strings.CutPrefix(s, "unix:"); ok {
		if path == "" {
			return address{}, fmt.Errorf("%w: %q has no path", ErrAddress, s)
		}
		return address{path: path}, nil
	}
	host, port, err := net.SplitHostPort(s)
	if err != nil {
		return address{}, fmt.Errorf("%w: %w", ErrAddress, err)
	}
	if _, err := strconv.ParseUint(port, 10, 16); err != nil {
		return address{}, fmt.Errorf("%w: %q has no port from 0 to 65535", ErrAddress, s)
	}
	return address{host: host, port: port}, nil
}

// listenAll opens every address or none.
func listenAll(addrs []string) (lns []net.Listener, err error) {
	defer func() {
		if err != nil {
			closeListeners(lns)
			lns = nil
		}
	}()
	for _, s := range addrs {
		a, err := parseAddr(s)
		if err != nil {
			return lns, err
		}
		more, err := a.listen()
		if err != nil {
			return lns, fmt.Errorf("netloop: listen on %q: %w", s, err)
		}
		lns = append(lns, more...)
	}
	return lns, nil
}

func closeListeners(lns []net.Listener) {
	for _, ln := range lns {
		_ = ln.Close()
	}
}

func (a address) listen() ([]net.Listener, error) {
	switch {
	case a.path != "":
		return one(listenUnix(a.path))
	case a.host == "localhost":
		return listenLoopback(a.port)
	}
	return one(listenTCP(a.host, a.port))
}

func one(ln net.Listener, err error) ([]net.Listener, error) {
	if err != nil {
		return nil, err
	}
	return []net.Listener{ln}, nil
}

// listenTCP opens a TCP listener. It has SO_REUSEADDR, which package net sets, but never
// SO_REUSEPORT, so that a second running relay cannot bind the same port. Package net
// sets TCP_NODELAY on accepted sockets. Multipath TCP is off, because its sockets support
// neither SIOCOUTQ (the length of the send queue) nor all socket options.
func listenTCP(host, port string) (net.Listener, error) {
	lc := listenConfig()
	lc.SetMultipathTCP(false)
	return lc.Listen(context.Background(), "tcp", net.JoinHostPort(host, port))
}

// listenLoopback opens 127.0.0.1 and, where it exists, ::1 on one port.
func listenLoopback(port string) ([]net.Listener, error) {
	for try := 1; ; try++ {
		v4, err := listenTCP("127.0.0.1", port)
		if err != nil {
			return nil, err
		}
		bound := strconv.Itoa(v4.Addr().(*net.TCPAddr).Port)
		v6, err := listenTCP("::1", bound)
		switch {
		case err == nil:
			return []net.Listener{v4, v6}, nil
		case noSuchAddress(err):
			return []net.Listener{v4}, nil
		}
		_ = v4.Close()
		if bound == port || try == loopbackTries || !errors.Is(err, syscall.EADDRINUSE) {
			return nil, err
		}
	}
}

// noSuchAddress reports whether err means that the machine lacks the address or
// its family.
func noSuchAddress(err error) bool {
	return errors.Is(err, syscall.EADDRNOTAVAIL) || errors.Is(err, syscall.EAFNOSUPPORT)
}

// listenUnix opens a Unix socket. A file that a killed process left behind is
// replaced; one that a live process listens on is not.
func listenUnix(path string) (net.Listener, error) {
	ln, err := net.Listen("unix", path)
	if errors.Is(err, syscall.EADDRINUSE) && abandoned(path) {
		if err := os.Remove(path); err != nil {
			return nil, err
		}
		ln, err = net.Listen("unix", path)
	}
	if err != nil {
		return nil, err
	}
	file, err := os.Lstat(path)
	if err != nil {
		return ln, nil // an abstract socket has no file
	}
	l := &unixListener{UnixListener: ln.(*net.UnixListener), file: file}
	l.SetUnlinkOnClose(false)
	return l, nil
}

// unixListener removes its socket file on Close, unless a successor has taken
// over the path.
type unixListener struct {
	*net.UnixListener
	file   os.FileInfo
	unlink sync.Once // after the first Close the inode number can be reused
}

// Close implements net.Listener.
func (l *unixListener) Close() error {
	l.unlink.Do(func() {
		path := l.Addr().String()
		if now, err := os.Lstat(path); err == nil && os.SameFile(now, l.file) {
			_ = os.Remove(path) // the next start replaces a file that is left
		}
	})
	return l.UnixListener.Close()
}

// abandoned reports whether path is a socket without a listener.
func abandoned(path string) bool {
	fi, err := os.Lstat(path)
	if err != nil || fi.Mode()&os.ModeSocket == 0 {
		return false
	}
	c, err := net.DialTimeout("unix", path, time.Second)
	if err == nil {
		_ = c.Close()
		return false
	}
	return errors.Is(err, syscall.ECONNREFUSED)
}
