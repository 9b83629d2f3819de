package server

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// maxQueueTime is how much a link's queue holds. It drops what comes beyond, as a router does.
const maxQueueTime = 100 * time.Millisecond

// Link is a network path. All connections to a server share it. The zero value is loopback.
type Link struct {
	Name          string
	RoundTrip     time.Duration
	BitsPerSecond float64 // in each direction
	Loss          float64 // the share of packets, in each direction
}

// The links.
var (
	Near  = Link{"near", 20 * time.Millisecond, 100e6, 0}
	Far   = Link{"far", 150 * time.Millisecond, 100e6, 0}
	Phone = Link{"phone", 120 * time.Millisecond, 5e6, 0.01}
	Slow  = Link{"slow", 100 * time.Millisecond, 0.5e6, 0}

	Links = []Link{Near, Far, Phone, Slow}
)

// LinkNamed returns one of Links.
func LinkNamed(name string) (Link, error) {
	for _, l := range Links {
		if l.Name == name {
			return l, nil
		}
	}
	return Link{}, errors.New("the links are near, far, phone and slow")
}

// String names the link with its figures.
func (l Link) String() string {
	text := fmt.Sprintf("%s link (a round trip of %v, %g Mbit/s", l.Name, l.RoundTrip, l.BitsPerSecond/1e6)
	if l.Loss > 0 {
		text += fmt.Sprintf(", %g %% loss", 100*l.Loss)
	}
	return text + ")"
}

// direction is one way of a link.
type direction struct {
	Link
	idle time.Time // when the last packet has left its queue
}

// schedule says when a packet of n bytes that is sent now arrives, or that it is lost.
func (d *direction) schedule(now time.Time, n int) (due time.Time, lost bool) {
	queued := max(d.idle.Sub(now), 0)
	if queued > maxQueueTime || rand.Float64() < d.Loss {
		return now, true
	}
	d.idle = now.Add(queued + time.Duration(float64(8*n)*float64(time.Second)/d.BitsPerSecond))
	return d.idle.Add(d.RoundTrip / 2), false
}

// Listen opens a port for code in the benchmark's own process. It lies behind the server's link,
// and is closed with the server.
func (s *Server) Listen() (net.Listener, error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	s.closers = append(s.closers, listener.Close)
	return listener, s.routeOverLink(strconv.Itoa(listener.Addr().(*net.TCPAddr).Port))
}

// routeOverLink sends the packets to and from a port of loopback over the server's link.
//
// For each direction, a routing rule picks the packets by port and hands them to a TUN device.
// This process reads them there, and writes them back when they are due. The kernel then delivers
// them as if they came from outside. So both ends keep their addresses, and TCP sees the delay
// and the loss, which a proxy would hide. netem could do the delaying, but many kernels lack it.
func (s *Server) routeOverLink(port string) error {
	if s.distance.Link == (Link{}) {
		return nil
	}
	if err := prepareNetwork(); err != nil {
		return err
	}
	for i, match := range []string{"dport", "sport"} {
		name := match + port
		device, err := openTUN(name)
		if err != nil {
			return fmt.Errorf("%w: a link needs a TUN device: %w", ErrUnavailable, err)
		}
		d := direction{Link: s.distance.Link}
		go carry(device, device, func(n int) (time.Time, bool) { return d.schedule(time.Now(), n) })
		s.closers = append(s.closers, device.Close) // which also removes its route

		table := fmt.Sprint(i+1, port)
		rule := fmt.Sprintf("priority 1 iif lo ipproto tcp %s %s table %s", match, port, table)
		err = ip("link set "+name+" txqueuelen 20000 up", "route add default dev "+name+" src 127.0.0.1 table "+table, "rule add "+rule)
		if err != nil {
			return err
		}
		s.closers = append(s.closers, func() error { return ip("rule delete " + rule) })
	}
	return nil
}

// openTUN makes a network device, which lasts until the file is closed.
func openTUN(name string) (*os.File, error) {
	const path = "/dev/net/tun"
	request, err := unix.NewIfreq(name)
	if err != nil {
		return nil, err
	}
	request.SetUint16(unix.IFF_TUN | unix.IFF_NO_PI)
	// Not os.Open: the runtime can poll the file only once it has a device.
	fd, err := unix.Open(path, unix.O_RDWR|unix.O_CLOEXEC|unix.O_NONBLOCK, 0)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	if err := unix.IoctlIfreq(fd, unix.TUNSETIFF, request); err != nil {
		return nil, errors.Join(err, unix.Close(fd))
	}
	return os.NewFile(uintptr(fd), path), nil
}

// ip runs some commands of ip(8).
func ip(commands ...string) error {
	for _, command := range commands {
		if err := runTool("ip", strings.Fields(command)...); err != nil {
			return err
		}
	}
	return nil
}
