//go:build linux

package load

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"runtime"
	"time"

	"golang.org/x/sys/unix"
)

// Errors that callers may branch on.
var (
	// ErrAddress is returned for an address that is not HOST:PORT over IPv4.
	ErrAddress = errors.New("load: not an IPv4 address")
	// ErrDescriptors is returned if the process may not open that many sockets.
	ErrDescriptors = errors.New("load: too few descriptors (ulimit -n)")
	// ErrRefused is returned if the server did not subscribe a consumer.
	ErrRefused = errors.New("load: handshake refused")
	// ErrTimeout is returned when a timeout expires.
	ErrTimeout = errors.New("load: timeout")
	// ErrLoad is returned for a load that contradicts itself.
	ErrLoad = errors.New("load: bad load")
	// ErrPublisher is returned if the publisher's connection broke.
	ErrPublisher = errors.New("load: publisher lost")
)

// Class is a set of consumers with the same subscription. Its byte slices must
// not change until the client is closed.
type Class struct {
	Name    string // for error texts
	Count   int    // consumers
	Kind    Kind
	Request []byte // the complete HTTP request: an upgrade or a GET

	// After is sent in one write once the response head arrives, for example
	// masked subscribe frames. May be empty.
	After []byte

	// Ready must appear after the response head before a consumer counts as
	// subscribed. If empty, the head is enough.
	Ready string

	// Packed WebSocket messages may hold several events, or part of one, as those
	// of NATS and Centrifugo do. An event counts as soon as its marker arrives.
	Packed bool

	// Deflate must be set if Request offers permessage-deflate or gzip. Only a Crowd
	// supports CountDeflated.
	Deflate Deflate

	// RecvBytes is SO_RCVBUF, set before connect; 0 is the kernel's default.
	// The kernel doubles it (socket(7)).
	RecvBytes int

	// Stalled consumers subscribe, are never read again and must get nothing.
	Stalled bool

	// Select reports which events the consumers get; nil means all. It is called
	// once per event when a run begins. With many classes use Load.Owners.
	Select func(event int) bool

	// First is the resume position. Earlier events are not expected.
	First int
}

// Options say where and how a client connects.
type Options struct {
	Addr string // HOST:PORT of the server, IPv4

	// TLS is used for the consumers and the publisher, unless it is nil. It needs
	// a ServerName.
	TLS *tls.Config

	// Timeout bounds Connect and the publisher's handshake; 0 is 30 s.
	Timeout time.Duration

	// BatchDial is how many consumers may be connecting at a time; 0 is 256.
	BatchDial int

	// AllAtOnce starts all connections at once: a herd.
	AllAtOnce bool

	// Subnet chooses the consumers' addresses on loopback, 127.0.Subnet.10 to 17.
	// Clients with different subnets do not compete for ports.
	Subnet byte
}

const (
	defaultTimeout   = 30 * time.Second
	defaultBatchDial = 256

	// readBytes is the read buffer size: more than a socket usually holds, but
	// small enough for the LOAD-2 cache.
	readBytes = 256 << 10

	// maxPerRead is how many of the smallest events are in a full read.
	maxPerRead = readBytes/(markerBytes+2) + 1
)

// class is a Class with its learned frame layout and expected events.
type class struct {
	Class
	shape    shape
	expected expected
}

// consumer is one connection. About 120 bytes.
type consumer struct {
	link
	class  int32
	next   int32 // index in the class's expected list (LOAD-1)
	state  state
	parser parser
	hello  *hello // until it is open and its first bytes are accounted for
}

type state uint8

const (
	stateNew     state = iota // not dialled yet
	stateDialing              // connect(2) is in progress
	stateHead                 // waits for the answer's head
	stateReady                // waits for the text that says it is subscribed
	stateOpen                 // gets events
	stateStalled              // subscribed and never read again
	stateLost                 // closed
)

// Client holds consumers and a publisher on one epoll. See the package comment
// for the thread rule.
type Client struct {
	// Immutable after construction.
	options Options
	addr    unix.SockaddrInet4
	epoll   int

	// Owned by the calling goroutine.
	classes   []class
	consumers []consumer
	dialled   int // consumers whose connect was called
	greeting  int // consumers between connect and open
	opened    int // consumers that became open or stalled
	publisher *publisher
	run       *run // while Run or Herd are in progress

	buf       []byte
	sealed    []byte // ciphertext of a read
	found     found
	arrival   arrival
	events    []unix.EpollEvent
	again     []unix.EpollEvent // consumers to be read again (LOAD-4)
	spare     []unix.EpollEvent // reused as the next again
	firstDial int64             // when Connect or Herd began
	dialEvery int64             // between the connects of Reconnect, otherwise 0
	stats     ConnectStats
	err       error // ends Connect or the run
}

// New creates a client without connections. It raises the process's soft limit
// of descriptors to the hard one.
func New(o Options) (*Client, error) {
	addr, err := resolve(o.Addr)
	if err != nil {
		return nil, err
	}
	if o.Timeout <= 0 {
		o.Timeout = defaultTimeout
	}
	if o.BatchDial <= 0 {
		o.BatchDial = defaultBatchDial
	}
	raiseDescriptors()
	epoll, err := unix.EpollCreate1(unix.EPOLL_CLOEXEC)
	if err != nil {
		return nil, fmt.Errorf("load: epoll_create1: %w", err)
	}
	return &Client{
		options: o,
		addr:    addr,
		epoll:   epoll,
		buf:     make([]byte, readBytes),
		sealed:  make([]byte, readBytes),
		found:   found{numbers: make([]int64, 0, maxPerRead), replies: make([]byte, 0, maxReplies)},
		events:  make([]unix.EpollEvent, maxEvents),
	}, nil
}

// resolve looks up HOST:PORT.
func resolve(text string) (unix.SockaddrInet4, error) {
	addr, err := net.ResolveTCPAddr("tcp4", text)
	if err != nil {
		return unix.SockaddrInet4{}, fmt.Errorf("%w: %q: %w", ErrAddress, text, err)
	}
	ip := addr.IP.To4()
	if ip == nil {
		return unix.SockaddrInet4{}, fmt.Errorf("%w: %q has no host", ErrAddress, text)
	}
	return unix.SockaddrInet4{Port: addr.Port, Addr: [4]byte(ip)}, nil
}

// Close resets all connections (SO_LINGER 0) and frees the client.
func (c *Client) Close() {
	for i := range c.consumers {
		c.reset(&c.consumers[i])
	}
	c.closePublisher()
	if c.epoll >= 0 {
		_ = unix.Close(c.epoll)
		c.epoll = -1
	}
}

// reset closes a consumer's socket, if it has one.
func (c *Client) reset(cn *consumer) {
	switch cn.state {
	case stateNew, stateLost:
	default:
		cn.close()
		cn.state = stateLost
	}
}

// leave ends the TLS handshakes that an error left unfinished (LOAD-6), and
// undoes lock.
func (c *Client) leave() {
	for i := 0; c.greeting > 0 && i < c.dialled; i++ {
		c.consumers[i].abandon()
	}
	unlock()
}

// lock locks the goroutine to its thread and reduces the timer slack.
func lock() {
	runtime.LockOSThread()
	// 1 ns instead of 50 us of slack, for a punctual schedule (prctl(2)).
	_ = unix.Prctl(unix.PR_SET_TIMERSLACK, 1, 0, 0, 0)
}

// unlock undoes lock.
func unlock() {
	_ = unix.Prctl(unix.PR_SET_TIMERSLACK, 0, 0, 0, 0)
	runtime.UnlockOSThread()
}
