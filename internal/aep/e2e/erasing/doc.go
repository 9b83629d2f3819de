// Package erasing erases fleets of real relays with the real command, and then looks
// for what is left: through the routes, and in the data directory. It has tests only.
//
// Thread rule: each test ends the processes that it starts.
package erasing
