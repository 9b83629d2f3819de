//go:build linux && !portable

package netloop

import (
	"os"
	"os/exec"
	"runtime"
	"testing"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/sluice-relay/sluice/engine/loop"
)

func TestTimersFireWithoutTheWakeUpSocket(t *testing.T) {
	const timers = 50
	l := serve(t, Config{Loops: 1}, echo).Loops()[0]
	wakes := make(chan int64, 1)
	var timer loop.Timer
	onLoop(t, l, func() {
		before, left := l.Stats().Wakes, timers
		due := l.Now() // the first is due at once
		timer.Fire = func() {
			if l.Now().Before(due) {
				t.Errorf("a timer fires %v early", due.Sub(l.Now()))
			}
			left--
			if left == 0 {
				wakes <- l.Stats().Wakes - before
				return
			}
			due = l.Now().Add(2 * time.Millisecond)
			l.Schedule(&timer, due)
		}
		l.Schedule(&timer, due)
	})
	if got := recv(t, "the last timer", wakes); got >= timers/2 {
		t.Errorf("the loop was woken %d times for %d timers", got, timers)
	}
}

func TestTimersFireUnderASeccompProfile(t *testing.T) {
	const isChild = "SLUICE_TEST_SECCOMP"
	calls := map[string]uint32{"create": unix.SYS_TIMERFD_CREATE, "settime": unix.SYS_TIMERFD_SETTIME}
	for name, call := range calls {
		t.Run(name, func(t *testing.T) {
			if os.Getenv(isChild) == "" {
				denyCall(t, call)
				child := exec.CommandContext(t.Context(), os.Args[0], "-test.run="+t.Name())
				child.Env = append(os.Environ(), isChild+"=1")
				if out, err := child.CombinedOutput(); err != nil {
					t.Fatalf("%v\n%s", err, out)
				}
				return
			}
			l := serve(t, Config{Loops: 1}, echo).Loops()[0]
			fired := make(chan bool, 1)
			timer := loop.Timer{Fire: func() { fired <- true }}
			for range 50 { // the first few may precede the alarm
				onLoop(t, l, func() { l.Schedule(&timer, l.Now().Add(2*time.Millisecond)) })
				recv(t, "the timer", fired)
			}
		})
	}
}

// denyCall makes a system call fail in the test's goroutine and in the programs that it starts.
func denyCall(t *testing.T, call uint32) {
	runtime.LockOSThread() // never unlocked, so that no other goroutine gets the thread
	filter := []unix.SockFilter{
		{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS}, // the call's number
		{Code: unix.BPF_JMP | unix.BPF_JEQ, K: call, Jf: 1},
		{Code: unix.BPF_RET, K: unix.SECCOMP_RET_ERRNO | uint32(unix.EPERM)},
		{Code: unix.BPF_RET, K: unix.SECCOMP_RET_ALLOW},
	}
	if err := unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0); err != nil {
		t.Skipf("cannot set a seccomp profile: %v", err)
	}
	program := unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	_, _, errno := unix.Syscall(unix.SYS_SECCOMP, unix.SECCOMP_SET_MODE_FILTER, 0, uintptr(unsafe.Pointer(&program)))
	if errno != 0 {
		t.Skipf("cannot set a seccomp profile: %v", errno)
	}
}

func TestAnAlarmBehindManyReadsWakesTheLoop(t *testing.T) {
	r := &reactor{loop: loop.New(0, loop.SystemClock{}, nil)}
	r.loop.Bind(func() error { return nil })
	a := alarm{reactor: r}
	f := func(now time.Duration, want bool) {
		t.Helper()
		a.wakeIfLate(now)
		if r.loop.TurnScheduled() != want {
			t.Fatalf("at %v, the loop is woken: %v", now, !want)
		}
	}
	f(time.Hour, false) // it is not set
	a.due = time.Second
	f(time.Second, false)
	f(time.Second+loop.PassBudget, true)
}

func TestAlarmsGiveWayToMaxConns(t *testing.T) {
	cfg := Config{Addrs: []string{"127.0.0.1:0"}, Loops: 4}
	usual, err := deriveLimits(1024, 10, &cfg)
	if err != nil || !usual.hasAlarms {
		t.Fatalf("without MaxConns: %+v, %v", usual, err)
	}
	cfg.MaxConns = usual.Conns + cfg.Loops
	tight, err := deriveLimits(1024, 10, &cfg)
	if err != nil || tight.hasAlarms || tight.Conns+tight.Reserve > tight.Descriptors {
		t.Errorf("with MaxConns %d: %+v, %v", cfg.MaxConns, tight, err)
	}
}
