package transport

import (
	"encoding/binary"
	"net"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

const silenceLimit = 12 * time.Second

// outlasts reports whether a wire is still open after a peer has sent each of some pieces,
// one every 5 s. The peer answers nothing.
func outlasts(t *testing.T, prepare func(*Wire), pieces ...string) (isOpen bool) {
	synctest.Test(t, func(t *testing.T) {
		wire := NewWire(func() {})
		prepare(wire)
		var injected *injector
		connect(t, wire, func(c net.Conn) net.Conn {
			injected = newInjector(c)
			return injected
		})
		wire.Watchdog.SetLimit(silenceLimit)
		for _, piece := range pieces {
			time.Sleep(5 * time.Second)
			_, _ = injected.in.Write([]byte(piece))
		}
		isOpen = !wire.Watchdog.Fired()
		wire.Close()
	})
	return isOpen
}

// injector is a connection that, after the upgrade, reads what a test writes to in, and loses what it writes.
type injector struct {
	net.Conn
	in, out    net.Conn
	isUpgraded bool
}

func newInjector(c net.Conn) *injector {
	in, out := net.Pipe()
	return &injector{Conn: c, in: in, out: out}
}

func (c *injector) Read(p []byte) (int, error) {
	if c.isUpgraded {
		return c.out.Read(p)
	}
	c.isUpgraded = true
	return c.Conn.Read(p)
}

func (c *injector) Write(p []byte) (int, error) {
	if strings.HasPrefix(string(p), "GET ") {
		return c.Conn.Write(p)
	}
	return len(p), nil
}

func (c *injector) Close() error { return c.out.Close() }

// Covers R4435.
func TestWhatEndsASilence(t *testing.T) {
	const ping, markPong = "\x89\x00", "\x8a\x04mark"
	ignore := (*Wire).IgnorePings
	f := func(what string, want bool, prepare func(*Wire), pieces ...string) {
		t.Helper()
		if got := outlasts(t, prepare, pieces...); got != want {
			t.Errorf("%s: the wire is open: %t", what, got)
		}
	}
	f("pings, as for aepws", true, func(*Wire) {}, ping, ping, ping, ping)
	f("pings", false, ignore, ping, ping, ping, ping)
	f("a ping in pieces", false, ignore, "\x89", "\x02", "\x81", "\x81")
	f("pings within a message", false, ignore, "\x01\x01{", ping, ping, ping)
	f("pongs that nobody has asked for", false, ignore, "\x8a\x00", markPong, markPong, markPong)
	f("messages behind pings", true, ignore, slices.Repeat([]string{ping + "\x81\x02{}" + ping}, 4)...)
	f("parts of a message that look like pings", true, ignore, "\x82\x7e\x01\x00", ping, ping, ping, ping)
	f("pongs to marks", true, func(w *Wire) {
		w.IgnorePings()
		w.marks.Store(4)
	}, markPong, markPong, markPong, markPong)
}

// Covers R4435.
func TestARelayThatOnlyPingsIsAsked(t *testing.T) {
	for _, interval := range []time.Duration{time.Second, 3900 * time.Millisecond, 11 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			wire := NewWire(func() {})
			wire.IgnorePings()
			relay := connect(t, wire, func(c net.Conn) net.Conn { return c })
			wire.Watchdog.SetLimit(silenceLimit)
			go func() {
				for {
					kind, text, err := relay.Read(t.Context())
					if err != nil {
						return
					}
					if string(text) == `{"type":"ping"}` {
						_ = relay.Write(t.Context(), kind, []byte(`{"type":"pong"}`))
					}
				}
			}()
			for range 50 {
				time.Sleep(interval)
				if err := relay.Ping(t.Context()); err != nil {
					t.Fatalf("with a ping every %v: %v", interval, err)
				}
			}
		})
	}
}

// Each three bytes of the plan make a frame: its first byte, and its length.
func FuzzFrameScanner(f *testing.F) {
	f.Add([]byte("\x89\x00\x00\x81\x00\x7d\x8a\x00\x04\x01\x00\x7e\x89\x00\x01\x80\xff\xff\x89\x00\x00\x81\x00\x00"), uint8(0))
	f.Add([]byte("\x81\x01\x00\x89\x00\x10\x89\x00\x10\x88\x00\x02"), uint8(6))
	f.Fuzz(func(t *testing.T, plan []byte, step uint8) {
		new(frameScanner).scan(plan) // any bytes
		var stream []byte
		var isOther []bool // for each byte
		for ; len(plan) >= 3 && len(stream) < 1<<18; plan = plan[3:] {
			size := binary.BigEndian.Uint16(plan[1:])
			stream = append(stream, plan[0])
			switch {
			case size < 126:
				stream = append(stream, byte(size))
			case size%2 == 0:
				stream = binary.BigEndian.AppendUint16(append(stream, 126), size)
			default:
				stream = binary.BigEndian.AppendUint64(append(stream, 127), uint64(size))
			}
			stream = append(stream, strings.Repeat("\x89", int(size))...)
			opcode := plan[0] & 0xf
			isOther = append(isOther, slices.Repeat([]bool{opcode != opPing && opcode != opPong}, len(stream)-len(isOther))...)
		}
		var s frameScanner
		for piece := range slices.Chunk(stream, int(step)+1) {
			if want := slices.Contains(isOther[:len(piece)], true); s.scan(piece) != want {
				t.Fatalf("%d bytes before the end: want %t", len(isOther), want)
			}
			isOther = isOther[len(piece):]
		}
	})
}
