package clients

import (
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// Rates of a link, in bytes per second.
const (
	slowRate = 64_000 // about 0.5 Mbit/s
	fastRate = 1 << 40
	noRate   = 0
)

// link is a slow or a far path to a team's relay: a TCP proxy that needs no privileges.
// Any goroutine may call its methods.
type link struct {
	url      string
	up, down direction
	accepted atomic.Int64 // connections

	mu    sync.Mutex
	conns []net.Conn
	drops atomic.Int64
}

// direction carries bytes one way. Each connection has the whole rate.
type direction struct {
	rate  atomic.Int64
	delay time.Duration

	mu             sync.Mutex
	underWay, peak int // bytes that wait out the delay
}

// startLink returns a link that delays only what the client sends.
func (m *team) startLink(rate int64, roundTrip time.Duration) *link {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	must(m.t, err)
	l := &link{url: "https://" + listener.Addr().String()}
	l.up.delay = roundTrip
	l.setRate(rate)
	go func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			l.serve(client.(*net.TCPConn), strings.TrimPrefix(m.url, "https://"))
		}
	}()
	m.t.Cleanup(func() {
		_ = listener.Close()
		l.drop()
	})
	return l
}

// joinOver is join for a client that uses a link. Its socket is open on return.
func (m *team) joinOver(l *link, name string, options object) *driver {
	m.t.Helper()
	d := m.driver("AEP_TOKEN=" + invitation(name, l.url))
	d.do("connect", options)
	d.emit("first", "session.started")
	d.retry("flush", nil)
	return d
}

func (l *link) setRate(rate int64) {
	l.up.rate.Store(rate)
	l.down.rate.Store(rate)
}

// drop closes the open connections, and loses what they have under way.
func (l *link) drop() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.drops.Add(1)
	for _, conn := range l.conns {
		_ = conn.Close()
	}
	l.conns = nil
}

func (l *link) serve(client *net.TCPConn, address string) {
	l.accepted.Add(1)
	relay, err := net.Dial("tcp", address)
	if err != nil {
		_ = client.Close()
		return
	}
	if l.up.delay == 0 {
		// As on a real link, what has not crossed yet stays in the sender's kernel.
		_ = client.SetReadBuffer(32 << 10)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.conns = append(l.conns, client, relay)
	drops := l.drops.Load()
	isDropped := func() bool { return l.drops.Load() != drops }
	go l.up.carry(relay, client, isDropped)
	go l.down.carry(client, relay, isDropped)
}

// packet is a part of a connection's bytes.
type packet struct {
	data []byte
	due  time.Time
}

func (d *direction) carry(to, from net.Conn, isDropped func() bool) {
	packets := make(chan packet, 1024)
	defer close(packets)
	go d.deliver(to, packets)
	buffer := make([]byte, 64<<10)
	for {
		n, err := from.Read(buffer[:min(max(d.rate.Load()/20, 1000), int64(len(buffer)))])
		if err != nil {
			return
		}
		rate := d.rate.Load()
		for ; rate == noRate && !isDropped(); rate = d.rate.Load() {
			time.Sleep(10 * time.Millisecond)
		}
		if isDropped() {
			return
		}
		time.Sleep(time.Duration(n) * time.Second / time.Duration(rate))
		d.count(n)
		packets <- packet{append([]byte(nil), buffer[:n]...), time.Now().Add(d.delay)}
	}
}

func (d *direction) deliver(to net.Conn, packets <-chan packet) {
	defer to.Close()
	for p := range packets {
		time.Sleep(time.Until(p.due))
		d.count(-len(p.data))
		_, _ = to.Write(p.data) // the reader of that side notices an error
	}
}

func (d *direction) count(bytes int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.underWay += bytes
	d.peak = max(d.peak, d.underWay)
}

// mostUnderWay returns the most bytes that were sent within one delay.
func (d *direction) mostUnderWay() int {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.peak
}
