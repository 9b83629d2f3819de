// Package keeper keeps questions for workers that need not stay, and checks and stores the answers.
//
// # The problem
//
// An ordinary question dies with the process that asked it. A kept one must wait for days, through
// deploys and crashes, and its Allow may release money. So it must reach one worker at most, and
// only for the text that the person saw. The log cannot decide that: it is trimmed, and each node
// evicts the summaries that it derives from the log on its own.
//
// # How it works
//
// One [Record] decides each question. It is stored beside the log (history.Records), and changed
// by compare-and-swap. There is no leader and no lease.
//
//	open --+--> denied
//	       +--> answered --+--> taken
//	       |               |
//	       +---------------+--> expired, withdrawn or void, or open in another round
//
// A question is live in the first two of these states, open and answered. One function reads a
// record, decides and swaps (change.go). It first applies what has happened by itself: an expiry,
// a restore or a deletion. So no timer has to be punctual, and a difference between
// clocks can shift an expiry, but cannot split an outcome. Just after a change, it starts from that
// version, and so saves the read. Workers call it through ask.go, and people through command.go.
//
// People change while a question waits. So a call that names others, or finds that the approver is
// revoked, asks the same text again in a new round (rounds.go). Nothing does that in the
// background, where one node's late access file would cost an Allow.
//
// The events follow from the record (events.go). The relay publishes them in a session of the
// question's own, so readers see an ordinary question. A second later it notes in the record that
// they are stored, unless the next change has done so. If no note comes, the writer has died, and
// any node publishes them (publish.go). A take waits for neither step.
//
// Each node follows the store into an index of the live questions (index.go). The index wakes
// the waiting requests (waiters.go), counts towards a fleet's limit (live.go), shows the rows as
// connected, and has the timers for expiry and notes (upkeep.go). It decides nothing. While it is empty, no timer
// runs. Deletions and erasures are in removal.go. The records' bytes are limited in budget.go, and
// the concurrent calls to the store in calls.go.
//
// # Invariants
//
//   - KEEPER-1: only the record decides. No event, summary or index releases an answer.
//   - KEEPER-2: a final state never changes.
//   - KEEPER-3: an answer other than a Deny is taken at most once, by the same asker with the same
//     wording, before the expiry. Only that call's retries can read it again, and repeatable calls
//     if that call was one.
//   - KEEPER-4: a key stays until its expiry plus the retention, unless its fleet is erased.
//   - KEEPER-5: a limit refuses only new keys.
//   - KEEPER-6: an unreadable record is an error, never an unknown key.
//   - KEEPER-7: events follow the record, at least once, with the same bytes.
//   - KEEPER-8: nothing is taken after a wait, because the worker may have died meanwhile.
//
// Any goroutine may use a Keeper. A method with a context blocks, and must not be called on a
// loop. A question's lock for publishing comes before the Keeper's, and that before a table of
// summaries.
//
// The contract is docs/protocols/kept.md.
package keeper
