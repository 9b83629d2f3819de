// Package hooks turns the hooks of coding tools into AEP events, and answers
// into hook replies. It follows AEP-0002, Annex A.
//
// A [Tool] describes a coding tool: its [Program], the [Layout] of its settings,
// and a table with one mapping per hook. To add a tool, describe it in a file of
// its own and list it in [Tools].
//
// A [Mapper] applies the table and tracks sessions, runs, tool calls and
// questions. It does no I/O itself, reads no clock and is not safe for concurrent use.
// Its drafts have full content, so the caller must redact them.
//
// # Invariants
//
//   - HOOK-1 A session or run starts before it ends, and ends at most once.
//     This holds for the latest maxSessions sessions and their maxTurns turns.
//   - HOOK-2 A question closes exactly once, and before its session ends.
//   - HOOK-3 Only an answer that names the option "allow", or an "allow-session"
//     or "allow-edits" that its question offers, grants a permission. What those
//     two grant comes from the hook, is in their labels, and ends with the session.
//   - HOOK-4 A rejected answer leaves its question open.
//   - HOOK-5 A session has an open question for as long as its dialog is open,
//     also after the hook has returned and after a restart.
//   - HOOK-6 Telemetry starts no run, and leaves no session open. Usage that waits for
//     its session is added once, however often it arrives.
//   - HOOK-7 An answer is applied only if each of its digests is that of the question
//     as it was published. It needs one, unless Options.DigestOptional.
//     The option that refuses is always applied.
//   - HOOK-8 A hook that names its process changes no session that another
//     process has open, unless that session's own hooks name none.
//   - HOOK-9 A subagent that works after the end of its turn has an open run.
//   - HOOK-10 A message is published once, and its text has no gap.
//   - STEER-1 After a cancel, no hook with a ticket lets a call run before the
//     user's next prompt.
//   - STEER-2 A held call is denied if its hook must return during the pause.
//   - STEER-3 An accepted instruction is reported once, as delivered or dropped.
//
// # Additions to Annex A
//
// A permission's prompt has the content of a file only with [Options.Diffs]. Its
// payload says where the command and the diff are in the prompt ([aep.Prompt]).
//
// The mapper supplies the start of a session or run that began before the
// adapter did. A session that resumes after its end continues as ID.2, ID.3 and
// so on, because AEP allows only one session.ended. What a user types into the
// tool's own elicitation dialog is not published. Codex's SessionEnd and
// Interrupt hooks end the session and cancel the run. A dialog that no hook can
// answer is a question too, and an OpenCode run fails if an error ends it. The
// tool's telemetry adds usage, and fails a Codex run whose last request failed. The
// transcripts of Claude Code and Codex add the outcomes that no hook reports, and
// Codex's messages.
//
// # Sources
//
// The tables follow the hooks reference of Claude Code 2.1.240 and the
// specification's fixtures. Replies to Codex follow the hook schemas in
// github.com/openai/codex at commit 0b9770e.
package hooks
