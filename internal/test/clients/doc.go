// Package clients tests the clients of engine/client as black boxes, against the
// relay that "sluice init" sets up: TLS, a history, a delay and invitations.
//
// Each test has a subtest for each client: go, node, bun, asyncio and blocking. Only
// the first runs unless SLUICE_CLIENTS is set, as by "make test-clients".
//
// A small program in drivers/ stands between the tests and each client. It uses only
// the public API. Each line of its input is a request, which runs concurrently with
// the others and gets one line of output:
//
//	{"n":1,"op":"emit","session":"s","type":"session.started"}
//	{"n":1,"result":"ID"}
//	{"n":1,"error":{"kind":"full","reason":"","message":"..."}}
//
// The operations are those of the API, with its arguments as members and times in
// milliseconds: connect, session, emit, send, release, flush, close, ask, withdraw, reply,
// run, command, sessions, follow and watch. There are these additions:
//
//   - connect: token_from names a file for a token function to read. commands lists
//     the types that get the driver's handler. async_problems makes onProblem
//     asynchronous: its first call fails, and later ones never return.
//   - emit: count repeats it, and numbers the events as data.i, from first. An error
//     then says in done how many were emitted.
//   - session: as keeps the object under a name, which emit, ask, reply and release can give
//     as handle in place of session.
//   - reply returns an id, by which write, end and pipe name the writer. write and pipe
//     take pieces. With fail, pipe's source fails after them. With aborted, end aborts.
//   - replies adds items to a new Replies, and returns all that it has returned.
//   - next takes count items from the iterator that follow or watch has made. An update
//     has its rows as a list in any order, copied when it was yielded.
//   - memory collects garbage, and returns the live bytes, or in Python the live blocks.
//   - run has steps for its work, and returns its id and their results. A step is an emit, ask or
//     usage, a reply with pieces that stays open, a wait until the run is stopped, or a fail.
//     With swallow, its error becomes its result.
//   - runs does count runs, each with a number of events and a usage. With by_hand, it emits all itself.
//   - abort cancels the ask whose n is target.
//
// A driver also prints {"problem":...} for each problem that its client reports, and
// {"handled":...} when its handler starts. The handler obeys the command's data: it
// waits for sleep, fails with the message fail, or emits an event of the type emit.
//
// Three kinds of path can stand between a client and its relay: a gateway has faults, a
// link is slow or far, and a proxy. The tests of proxies need names that are not loopback's,
// so they run in a network of their own. routeTable has each client's route.
//
// The slow tests in hosts_test.go run the packed JavaScript client on other hosts, without
// a driver: the oldest and newest Node, Deno and workerd.
//
// Thread rule: a test's team and drivers belong to its goroutine.
//
// Specification: docs/protocols/clients.md.
package clients
