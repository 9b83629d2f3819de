//go:build linux && !portable

package netloop

import (
	"context"
	"fmt"
	"net"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/panjf2000/gnet/v2"
	"golang.org/x/sys/unix"
)

// serverDriver is gnet's part of a Server.
type serverDriver struct {
	// Immutable after construction.
	registering chan registration

	// Set once by start.
	client      *gnet.Client
	watch       *watcher
	wakeSockets []*wakeSocket

	// Guarded by wakeMu: held for reading while an event loop is woken (NETLOOP-4).
	wakeMu       sync.RWMutex
	wakesStopped bool

	// Atomic.
	gens atomic.Int32
}

func (s *Server) initDriver() {
	s.registering = make(chan registration, s.limits.slots)
	for _, r := range s.reactors {
		r.loop.AddDrainer(acceptFirst{s})
	}
}

func (s *Server) startLoops() (err error) {
	if s.watch, err = newWatcher(s.fail); err != nil {
		return err
	}
	s.client, err = gnet.NewClient(&events{srv: s}, gnet.WithNumEventLoop(s.cfg.Loops),
		gnet.WithLogger(reactorLog{s.log}), gnet.WithReadBufferCap(readBytes))
	if err == nil {
		err = s.client.Start()
	}
	if err != nil {
		s.watch.close()
		return fmt.Errorf("netloop: starting the event loops: %w", err)
	}
	go s.watch.run()
	if err = s.registerWakeSockets(); err != nil {
		s.stopping.Store(true)
		s.stopLoops()
		return err
	}
	for _, r := range s.reactors { // run work posted before the start
		if err := r.execute(); err != nil {
			s.fail(err)
		}
	}
	s.background.Go(func() { presizeDescriptors(s.wakeSockets[0].peer, s.limits.Conns+s.limits.Reserve) })
	s.background.Go(s.collect)
	return nil
}

// stopLoops ends the event loops, which closes their connections, then what
// the connections used.
func (s *Server) stopLoops() {
	s.wakeMu.Lock()
	s.wakesStopped = true
	s.wakeMu.Unlock()
	_ = s.client.Stop() // fail has already reported a dead loop
	s.watch.stop()
	for _, k := range s.wakeSockets {
		closeDescriptor(k.peer)
	}
}

// registration is a connection that is being registered with its event loop.
type registration struct {
	conn   *conn
	result <-chan gnet.RegisteredResult
}

// register hands nc to c's event loop, which owns it unless there is an error.
func (s *Server) register(c *conn, nc net.Conn) error {
	c.gen = s.gens.Add(1)
	takeAddr(nc.LocalAddr()) // clears the zone
	result, err := c.r.el.Enroll(gnet.NewContext(context.Background(), c), nc)
	if err == nil {
		s.registering <- registration{c, result} // bounds pending registrations
	}
	return err
}

// endRegistrations is called after the last register.
func (s *Server) endRegistrations() { close(s.registering) }

// collect waits for the results of registrations. gnet reports success even if
// the event loop failed to register the socket, so it checks that OnOpen ran.
func (s *Server) collect() {
	for e := range s.registering {
		select {
		case r := <-e.result:
			if r.Err != nil || !e.conn.opened {
				s.registerFailed(e.conn, r.Err)
			}
			<-e.result // closed after the accepted descriptor is closed
		case <-s.dead: // a dead loop never answers
		}
	}
}

// acceptFirst is a loop.Drainer, a task that runs in each pass of an event loop. It calls
// runtime.Gosched while new connections are being registered. A new connection passes
// through several goroutines on its way to a loop. When busy loops occupy all processors,
// each of those goroutines would otherwise wait 10 ms for the runtime to preempt a loop.
type acceptFirst struct{ srv *Server }

// Drain implements loop.Drainer.
func (a acceptFirst) Drain(time.Time) (more bool) {
	// One Gosched lets at most 61 other goroutines run before this one resumes, which
	// is enough to register about 15 connections. So yield several times.
	const yields = 8
	for i := 0; i < yields && len(a.srv.registering) > 0; i++ {
		runtime.Gosched()
	}
	return false
}

// maxPresized bounds presizeDescriptors. The kernel needs 8 bytes a descriptor.
const maxPresized = 1 << 16

// presizeDescriptors grows the kernel's descriptor table in one step. Otherwise
// it doubles as connections arrive, and each doubling blocks accept(2) for an
// RCU grace period: 10 ms or more. If this fails, the table grows on demand.
func presizeDescriptors(open, count int) {
	if fd, err := unix.FcntlInt(uintptr(open), unix.F_DUPFD_CLOEXEC, min(count, maxPresized)-1); err == nil {
		closeDescriptor(fd)
	}
}
