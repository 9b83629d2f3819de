// Package sessions is the client of a relay's session list.
//
//   - [Fetch] gets the list once (GET /sessions, R57, R842). A [List] formats itself
//     as a table and finds sessions by a short name.
//   - [FetchCurrent] adds the sessions that have a row or a claim but no buffer, and
//     [FetchMatching] selects among them.
//   - [Watch] follows the list as a stream of frames, and reconnects. A [View] folds
//     the frames into rows, and formats them to fill a screen.
//   - A [Reading] has what a session holds under a question's ID, and makes an answer of it.
//     [Session.AsAsked] is what to show above the question.
//   - [FetchAnswersFor] says whose questions a token may answer.
//   - [FetchOmitted] gets the questions that are too large for the list.
//   - [FetchUsage] gets the totals of all sessions over time, and [FetchApprovals] the kept questions.
//   - [Delete] deletes a session (DELETE /sessions, R820), and [EraseFleet] a fleet.
//
// All text that it formats is safe for a terminal.
//
// Thread rule: a View or Reading belongs to one goroutine at a time. Any goroutine may use
// the rest.
package sessions
