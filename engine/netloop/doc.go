// Package netloop owns the real sockets: listeners, accepting, the event loops
// that read, the writes and the writability watcher. It is the only importer
// of the reactor library (gnet), and it drives engine/loop: one loop.Loop per
// event loop, loop.Transport for each connection.
//
// It knows no protocol, except where the head of a refused request ends.
// It keeps no output: what the kernel does not take stays
// with the caller, and the reactor's own outbound buffer is never used.
//
// Two drivers run the loops, and the build selects one, so a call into a driver
// is direct: gnet_*.go on Linux, and net_*.go on other Unix systems or with the
// build tag "portable". Each defines serverDriver, reactorDriver and connDriver
// and the same methods. They share all other files; sock_*.go has the system
// calls that differ between kernels.
//
// Division of work with gnet:
//
//   - Plain net.Listeners and one accept goroutine each. The reactor's own
//     accept ends the whole engine on EMFILE, cannot stop, turns port 0 into
//     one port per loop, and with SO_REUSEPORT hides a second live copy on the
//     same port.
//   - A gnet.Client whose event loops read. Each accepted socket is registered
//     with the loop that has the fewest connections. This package does the
//     counting, so that pending registrations are included.
//   - A connection is read in pieces of 16 KiB, for 64 KiB or half a
//     millisecond at most before the others get their turn.
//   - After a millisecond of reads, a turn that is due runs between two of them.
//   - Write is write(2) on the descriptor. One goroutine reports writability
//     from a second epoll set (EPOLLOUT, EPOLLONESHOT).
//   - A socket pair in each event loop is its doorbell and nothing more; work
//     waits in the loop's mailbox and in this package's lists.
//   - A timerfd in each event loop wakes it for its timers.
//
// The net driver accepts in the same way. Its loop is a goroutine that works in
// rounds: new connections, a share of input for each ready one, a turn, closes.
// Each connection has a goroutine that waits in the runtime's poller and only
// tells the loop, and a second one while it waits to write. The loop itself
// reads and writes, so a connection has no buffer here either.
//
// Thread rule: Handler and Transport methods are loop only. Methods of Server
// may be called by any goroutine. Deferred work on a connection goes through
// its loop's lists, which hold each connection at most once.
//
// Pausing: gnet cannot pause reads, so connections implement loop.Pauser by
// leaving its epoll set. If the set is not found at the start, they keep reading.
// The net driver just does not read.
//
// Send buffers: a stream has a fixed one, or the kernel sizes its window and
// only what is unsent is bounded. window.go has the design, and the budget for
// large windows.
//
// Doors: a listener can have layers, such as TLS, between its sockets and their
// handlers. A listener without layers pays nothing for them.
//
// Refusing: a connection over a cap is refused only after its request head has
// arrived, because an EventSource retries only after a 200. Behind layers that
// takes a goroutine; when none is free, the connection is closed unanswered.
//
// Half-close: a peer's FIN ends the connection after its input is delivered,
// unless a loop.HalfCloseHandler keeps it open. The driver reports when a
// paused or half-closed connection breaks.
//
// Invariants:
//
//   - NETLOOP-1: connections, those being registered included, never exceed the
//     cap, and cap + reserve <= the descriptor limit.
//   - NETLOOP-2: no system call is made on a descriptor after OnClose has
//     begun; a reused descriptor number is never written to by its former
//     owner.
//   - NETLOOP-3: OnClose is called once, last, on the loop, for each connection
//     whose accept function returned a handler.
//   - NETLOOP-4: no event loop is woken after the loops have ended, since the
//     reactor's wake would write to a closed, perhaps reused, descriptor.
//   - CORE-4, CORE-5 and R14: no panic, descriptor shortage or peer ends the
//     process. A loop that dies or hangs does: Serve returns an error, since
//     the reactor would not report it.
//
// Rejected designs:
//
//   - gnet's outbound buffer: it copies per connection and has no limit.
//   - AsyncWrite or Writev for fan-out: three allocations a delivery. Writev
//     also edits the caller's vector, and closes the connection at 1,025 parts.
//   - EventLoop.Execute as the doorbell: two allocations a ring, and a pass
//     that reschedules itself starves reads (700 ms against 2 ms). A byte
//     through a socket pair allocates nothing and queues behind the other
//     sockets.
//   - An io_uring writer with up to 256 sends a call: 1.2 times cheaper with
//     one event in flight and 1.1 times when saturated, against a goal of 1.3.
//     Docker's default filter and our systemd unit block it.
//   - Loops locked to threads, for IORING_SETUP_DEFER_TASKRUN: sends that never
//     wait have nothing to defer, and one event took 28 us of CPU instead of
//     21.
//   - Waiting in poll(2) at the end of OnTraffic, to spare the runtime.Gosched with
//     which gnet wakes a second thread before each sleep: as many wake-ups, and the
//     same CPU.
//   - Reading routine events only once a tick, as a network card moderates its
//     interrupts: half the wake-ups, but at most 5 % less CPU, and questions wait 2 ms.
//   - Huge pages for the heap, by madvise(2): about 5 % less CPU, within the noise.
package netloop
