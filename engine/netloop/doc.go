// Package netloop owns the real sockets. It listens, accepts, runs the event loops, and
// reads and writes for their connections.
//
// # The problem
//
// The relay holds tens of thousands of mostly idle connections, and sends the same
// bytes to many of them. A buffer for each connection would cost too much memory, and a
// write must never block or queue without limit. Running out of file descriptors, a
// panic in a handler or a misbehaving peer must not end the process.
//
// # How it works
//
// A few event loops share the connections. Each is a reactor, which waits for its
// sockets, together with a loop.Loop, which runs all other work in short turns. Each
// connection is a loop.Transport, and passes its input to a loop.Handler.
//
//	listener --> accept goroutine --over the cap--> refuse with 503
//	                   |
//	                   v  the loop with the fewest connections
//	socket --read--> event loop --OnData--> handler --Write--> write(2)
//	                  ^   ^                                      | short write
//	Loop.Wake --> wake-up  |                                      v
//	              socket   +-------- writable again -------- watcher (epoll)
//
// Each event loop does this:
//
//	wait until some sockets are readable
//	for each of them:
//		if it is the wake-up socket or the timer:
//			run a turn: posted functions, timers, OnWritable, deliveries
//		else:
//			read 16 KiB at a time and call OnData, for at most 64 KiB or 0.5 ms
//			if a requested turn has waited behind 1 ms of reads, run it now
//	close the connections that were marked for closing
//
// The package keeps no output. What the kernel does not accept stays with the caller,
// which asks for OnWritable and then tries again. The package also knows no protocol,
// except where the head of a refused HTTP request ends.
//
// # Two drivers
//
// The build selects one of two drivers, so calls into it are direct: gnet_*.go on
// Linux, and net_*.go on other Unix systems or with the build tag "portable". Each
// defines serverDriver, reactorDriver and connDriver, with the same methods. They share
// all other files; sock_*.go has the system calls that differ between kernels.
//
// The first driver uses the reactor library gnet, which no other package imports, and
// only for reading:
//
//   - Accepting uses plain net.Listeners, with one goroutine each. gnet's own accept
//     ends the whole engine on EMFILE, cannot stop, turns port 0 into one port per
//     loop, and with SO_REUSEPORT hides a second live copy on the same port.
//   - A gnet.Client runs the event loops. This package counts each loop's connections
//     itself, so that pending registrations are included.
//   - Write is write(2) on the descriptor. One goroutine, the watcher, reports
//     writability from a second epoll set (EPOLLOUT, EPOLLONESHOT).
//   - Each event loop has a socket pair as its wake-up socket. It carries no data: the
//     work waits in the loop's mailbox and in this package's lists.
//   - Each event loop has a timerfd that wakes it for its timers.
//
// The net driver accepts in the same way. Its loop is a goroutine that works in rounds:
// open new connections, read a bounded amount from each ready one, run a turn, and
// close connections. Each connection has a goroutine that waits in the runtime's poller
// and only notifies the loop, and a second one while it waits to write. The loop itself
// reads and writes, so a connection has no buffer here either.
//
// # Pausing reads
//
// gnet cannot pause reads, so a connection implements loop.Pauser by leaving gnet's
// epoll set. If that set is not found at the start, connections keep reading. The net
// driver simply does not read a paused connection.
//
// # Send buffers
//
// A connection that streams events either has a fixed send buffer, or lets the kernel
// size its TCP window and bounds only the unsent bytes. window.go has the design, and
// the memory budget for large windows.
//
// # What a write costs
//
// A write costs more with many sockets than with few, because the kernel's state for a
// socket falls out of the cache. A write to a nearly full buffer also costs more. With
// many cores, the kernel and the network are the likely limits of a fan-out: a million
// deliveries of 600 bytes a second are 4.8 Gbit/s.
//
// # TLS and other layers
//
// A [ListenerGroup] can have layers, such as TLS, between its sockets and their
// handlers. A listener without layers pays nothing for them.
//
// # Too many connections
//
// A connection over the cap is refused only after its request head has arrived, because
// the right answer depends on the request: a browser's EventSource retries only after a
// 200. Behind layers, reading the head takes a goroutine. When none is free, the
// connection is closed unanswered.
//
// # Half-close
//
// A peer's FIN ends the connection after its input is delivered, unless a
// loop.HalfCloseHandler keeps it open. The driver reports when a paused or half-closed
// connection breaks.
//
// # Concurrency
//
// Handler and Transport methods run only on their connection's loop ("loop only"). Any
// goroutine may call the methods of Server. Deferred work on a connection goes through
// its loop's lists, which hold each connection at most once.
//
// # Invariants
//
//   - NETLOOP-1: connections, those being registered included, never exceed the cap,
//     and cap + reserve <= the descriptor limit.
//   - NETLOOP-2: no system call is made on a descriptor after OnClose has begun; a
//     reused descriptor number is never written to by its former owner.
//   - NETLOOP-3: OnClose is called once, last, on the loop, for each connection whose
//     accept function returned a handler.
//   - NETLOOP-4: no event loop is woken after the loops have ended, since the wake-up
//     would write to a closed, perhaps reused, descriptor.
//   - NETLOOP-5: a probe leaves a loop asleep only if the loop has begun nothing since its
//     last turn ended, no turn is scheduled, and nothing in its epoll set is ready. So
//     nothing may count on a periodic turn: work needs a Wake or a timer of its own.
//   - CORE-4, CORE-5 and R14: no panic, descriptor shortage or peer ends the process. A
//     loop that dies or hangs does: Serve returns an error, since gnet would not report
//     it.
//
// # Rejected designs
//
//   - gnet's outbound buffer: it copies per connection and has no limit.
//   - AsyncWrite or Writev for fan-out: three allocations a delivery. Writev also edits
//     the caller's vector, and closes the connection at 1,025 parts.
//   - Waking a loop with EventLoop.Execute: two allocations a wake-up, and a turn that
//     reschedules itself starves reads (700 ms against 2 ms). A byte through a socket
//     pair allocates nothing and queues behind the other sockets.
//   - An io_uring writer with up to 256 sends a call: 1.2 times cheaper with one event
//     in flight and 1.1 times when saturated, too little for a second writer. Docker's
//     default filter and our systemd unit block it.
//   - Loops locked to threads, for IORING_SETUP_DEFER_TASKRUN: sends that never wait
//     have nothing to defer, and one event took 28 us of CPU instead of 21.
//   - Waiting in poll(2) at the end of OnTraffic, to avoid the runtime.Gosched with
//     which gnet wakes a second thread before each sleep: as many wake-ups, and the
//     same CPU.
//   - Reading non-urgent events only once a tick, as a network card moderates its
//     interrupts: half the wake-ups, but at most 5 % less CPU, and urgent events wait 2
//     ms.
//   - Huge pages for the heap, by madvise(2): about 5 % less CPU, within the noise.
//   - send(2) in place of write(2), to skip the file layer: no measurable gain.
//   - Prefetching the state of the next connections during a fan-out, with or without
//     their TLS keys: no measurable gain.
//   - Reading the clock once for each read from a socket, instead of twice: no
//     measurable gain.
package netloop
