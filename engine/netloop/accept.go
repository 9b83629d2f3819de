package netloop

import (
	"errors"
	"net"
	"net/netip"
	"sync/atomic"
	"time"
)

// The wait after a failed accept doubles from minBackoff to maxBackoff. A brief
// shortage of descriptors then delays little, and a lasting one does not spin.
const (
	minBackoff = 5 * time.Millisecond
	maxBackoff = time.Second
)

// refusals are the atomic counters behind Refusals.
type refusals struct{ overCap, suspended, descriptors, failed, acceptErrors atomic.Int64 }

// Refusals counts connections that were not served, by reason, since the
// server was made.
type Refusals struct {
	// Cap counts those over the connection cap, answered with 503.
	Cap int64
	// Suspended counts those that RefuseNew turned away.
	Suspended int64
	// Descriptors counts those refused because the process ran out of file descriptors.
	// The server frees a reserved descriptor to accept them, and answers 503 or just
	// closes them.
	Descriptors int64
	// Failed counts those that the reactor could not take.
	Failed int64
	// AcceptErrors counts accept calls that failed, each followed by a wait.
	AcceptErrors int64
}

// Refused returns the counters.
func (s *Server) Refused() Refusals {
	return Refusals{
		Cap:          s.refused.overCap.Load(),
		Suspended:    s.refused.suspended.Load(),
		Descriptors:  s.refused.descriptors.Load(),
		Failed:       s.refused.failed.Load(),
		AcceptErrors: s.refused.acceptErrors.Load(),
	}
}

// Conns returns the number of connections, those being registered included.
func (s *Server) Conns() int64 { return s.conns.Load() }

// LoopConns returns the number of connections of each loop, in the order of
// Loops.
func (s *Server) LoopConns() []int64 {
	n := make([]int64, len(s.reactors))
	for i, r := range s.reactors {
		n[i] = r.conns.Load()
	}
	return n
}

// Limits returns the descriptor numbers that the connection cap comes from.
func (s *Server) Limits() Limits { return s.limits }

// acceptFrom accepts until ln is closed. It retries other errors with back-off.
func (s *Server) acceptFrom(ln net.Listener, d *listenerGroup) {
	wait, queue := minBackoff, newBacklog(ln, &s.backlogs)
	for {
		nc, err := ln.Accept()
		if err == nil {
			wait = minBackoff
			queue.measure()
			s.admit(nc, d)
			continue
		}
		queue.set(false)
		if errors.Is(err, net.ErrClosed) {
			return
		}
		s.refused.acceptErrors.Add(1)
		if wait == minBackoff {
			s.log.Warn("accept failed", "error", err, "conns", s.Conns())
		}
		if exhausted(err) {
			s.refused.descriptors.Add(s.spare.refuseWaiting(ln, d, &s.lingers.refuser))
		}
		if !s.pause(wait) {
			return
		}
		wait = min(2*wait, maxBackoff)
	}
}

// pause waits and returns false when the server is stopping.
func (s *Server) pause(d time.Duration) bool {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
		return true
	case <-s.quit:
		return false
	}
}

// RefuseNew says whether new connections are refused, as if the cap were reached.
// Any goroutine.
func (s *Server) RefuseNew(on bool) { s.refusing.Store(on) }

// admit registers nc, or refuses it when the cap is reached (NETLOOP-1).
func (s *Server) admit(nc net.Conn, d *listenerGroup) {
	if s.refusing.Load() {
		s.refused.suspended.Add(1)
		s.lingers.refuse(nc, d)
		return
	}
	for {
		n := s.conns.Load()
		if n >= int64(s.limits.Conns) {
			s.refused.overCap.Add(1)
			s.lingers.refuse(nc, d)
			return
		}
		if s.conns.CompareAndSwap(n, n+1) {
			break
		}
	}
	c := &conn{r: s.chooseLoop(), remote: takeAddr(nc.RemoteAddr()), group: d.index}
	if err := s.register(c, nc); err != nil {
		_ = nc.Close()
		s.registerFailed(c, err)
	}
}

// chooseLoop picks the loop with the fewest connections and increments its
// count. It passes over a spare loop (Config.SpareFrom) while another has room.
func (s *Server) chooseLoop() *reactor {
	s.place.Lock()
	defer s.place.Unlock()
	best := s.reactors[0]
	least := best.conns.Load()
	last := s.reactors[len(s.reactors)-1]
	for _, r := range s.reactors[1:] {
		if r == last && int64(least) < int64(s.cfg.SpareFrom) {
			break
		}
		if n := r.conns.Load(); n < least {
			best, least = r, n
		}
	}
	best.conns.Add(1)
	return best
}

// unplace undoes the counting done by admit.
func (s *Server) unplace(r *reactor) {
	r.conns.Add(-1)
	s.conns.Add(-1)
}

func (s *Server) registerFailed(c *conn, err error) {
	s.unplace(c.r)
	if exhausted(err) {
		s.refused.descriptors.Add(1)
	} else {
		s.refused.failed.Add(1)
	}
	s.log.Debug("cannot register a connection with its event loop", "error", err)
}

// takeAddr converts a to a netip.AddrPort, and clears the IPv6 zone in a itself. On
// close, gnet recycles the memory of an address's zone string as a writable buffer,
// which would corrupt a string that package net shares.
func takeAddr(a net.Addr) netip.AddrPort {
	t, ok := a.(*net.TCPAddr)
	if !ok {
		return netip.AddrPort{}
	}
	ap := t.AddrPort()
	t.Zone = ""
	return netip.AddrPortFrom(ap.Addr().Unmap(), ap.Port())
}
