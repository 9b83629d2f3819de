// Package fleet simulates the events of a fleet of agents: sessions with runs,
// steps, tool calls (some slow or failing), progress, messages, questions to a
// human, failures, sub-agents, and restarts that begin a new epoch. It owns the
// agents' script and clock and does no I/O; the caller sends the events.
//
// A [Fleet] is a state machine with a virtual clock. [Fleet.Due] says when the
// next event is due, [Fleet.Next] makes it, [Fleet.Command] hands a command to
// an agent, which acknowledges it and obeys.
//
// Thread rule: a Fleet belongs to one goroutine.
//
// Invariants:
//
//   - FLEET-1: the same Config and the same commands at the same times give the
//     same events, byte for byte.
//   - FLEET-2: every event is valid: envelope (R100 to R118), payload schema of
//     its type, and no member of the payload above the event's capture level.
//   - FLEET-3: within a session, (epoch, seq) increases without gaps; seq
//     starts at 0 in each epoch.
//   - FLEET-4: a command is executed once, however often it is sent; a retry is
//     answered with the recorded acknowledgement, byte for byte.
//   - FLEET-5: what is kept is bounded for each agent: the plan is one run
//     long, and pastSessions, ackCount and urgentCount are the other bounds.
//   - FLEET-6: every project, person, agent, host and model begins with "demo-",
//     so that simulated cost never adds to a real name's. Config.PlainNames
//     turns that off.
//   - FLEET-7: a session tells one story, in order. Chance adds only what fits
//     any story, such as a timeout or a crash. A refusal, a failed run or a
//     cancellation ends the story.
//
// Specification: the AEP 0.1 relay contract, sections 5, 6 and 14, and the
// payload schemas of the AEP registry.
package fleet
