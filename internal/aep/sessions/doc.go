// Package sessions fetches a relay's session list (GET /sessions, R57, R842) and
// formats it as a table that is safe for a terminal. It also finds sessions by
// a short name, and deletes them (DELETE /sessions, R820). Any goroutine.
package sessions
