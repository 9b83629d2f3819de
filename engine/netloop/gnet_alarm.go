//go:build linux && !portable

package netloop

import (
	"context"
	"os"
	"time"

	"github.com/panjf2000/gnet/v2"
	"golang.org/x/sys/unix"

	"github.com/sluice-relay/sluice/engine/loop"
)

// alarm wakes a loop for its timers, with a timerfd in the loop's epoll set. A Go
// runtime timer would wake another thread, which would start a goroutine just to write
// to the loop's wake-up socket. With deliveries batched every 50 ms, that took 4 % of
// the relay's CPU time. Owned by the loop once it is bound.
type alarm struct {
	reactor *reactor
	fd      int           // gnet's descriptor, which it closes when the loop ends
	due     time.Duration // since meterOrigin; 0 if the alarm is not set
}

// bindAlarm gives the loop an alarm. Without one, it uses the runtime's timers.
func (r *reactor) bindAlarm() error {
	set := r.epoll.Load()
	if set == nil || !r.srv.limits.hasAlarms {
		return nil
	}
	timer, err := unix.TimerfdCreate(unix.CLOCK_MONOTONIC, unix.TFD_NONBLOCK|unix.TFD_CLOEXEC)
	if err != nil {
		return os.NewSyscallError("timerfd_create", err)
	}
	defer closeDescriptor(timer)

	// Try timerfd_settime now, because a seccomp profile may allow timerfd_create and
	// deny this call. If it first failed in alarm.set, it would be too late to fall
	// back to the runtime's timers.
	if err := unix.TimerfdSettime(timer, 0, &unix.ItimerSpec{}, nil); err != nil {
		return os.NewSyscallError("timerfd_settime", err)
	}

	// gnet registers only sockets, but afterwards reads whichever file has that
	// descriptor number. So register a socket, and then replace it with the timerfd.
	// TestTimersFireWithoutTheWakeUpSocket fails if a gnet upgrade breaks this.
	nc, peer, err := socketPair()
	if err != nil {
		return err
	}
	defer closeDescriptor(peer)
	a := &r.alarm
	a.reactor = r
	results, err := r.el.Enroll(gnet.NewContext(context.Background(), a), nc)
	if err != nil {
		_ = nc.Close()
		return err
	}
	if result := <-results; result.Err != nil {
		return result.Err
	}
	if err := replaceInSet(*set, a.fd, timer); err != nil {
		return err
	}
	return r.loop.Post(func() { r.loop.BindAlarm(a.set) })
}

// replaceInSet makes fd, which is in an epoll set, a duplicate of another descriptor.
func replaceInSet(set, fd, other int) error {
	if err := unix.EpollCtl(set, unix.EPOLL_CTL_DEL, fd, nil); err != nil {
		return os.NewSyscallError("epoll_ctl", err)
	}
	if err := unix.Dup3(other, fd, unix.O_CLOEXEC); err != nil {
		return os.NewSyscallError("dup3", err)
	}
	ev := unix.EpollEvent{Events: readEvents, Fd: int32(fd)}
	return os.NewSyscallError("epoll_ctl", unix.EpollCtl(set, unix.EPOLL_CTL_ADD, fd, &ev))
}

func (a *alarm) set(wait time.Duration) {
	a.due = time.Since(meterOrigin) + wait
	spec := unix.ItimerSpec{Value: unix.NsecToTimespec(int64(max(wait, 1)))} // 0 would stop it
	if err := unix.TimerfdSettime(a.fd, 0, &spec, nil); err != nil {
		a.reactor.srv.fail(os.NewSyscallError("timerfd_settime", err))
	}
}

func (a *alarm) answer() {
	a.due = 0
	a.reactor.run()
}

// wakeIfLate is called after each read, and wakes the loop if its timers are overdue by
// loop.PassBudget or more. The timerfd waits in line with the sockets that one poll
// reported, which may be thousands, whereas a woken loop runs its timers between two of
// their reads.
func (a *alarm) wakeIfLate(now time.Duration) {
	if a.due != 0 && now-a.due >= loop.PassBudget {
		a.due = 0
		a.reactor.loop.Wake()
	}
}
