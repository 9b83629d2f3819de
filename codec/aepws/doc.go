// Package aepws implements the wire format of the aep-0.1 WebSocket binding:
// event validation, control events, the stored and delivered forms of an event,
// filters and cursors. It does no I/O and keeps no state for aepws sessions,
// subscriptions or the log.
//
// Scanner.Scan checks a message's UTF-8, grammar, depth and envelope in one
// pass. A message that is not a JSON object yields a *MessageFault, which
// closes the connection (B15). An invalid event has its faults listed in the
// Envelope, and the connection stays open (B25). StoredForm converts an
// accepted event to the text that the log stores, which ends inside the
// delivery member. AppendDelivery completes it for one subscription. A Filter
// is compiled once. An Author writes the relay's own events.
//
// Where the contract is silent, this package decides:
//
//   - Nesting is counted from the envelope's own object, which is level 1.
//   - A control event may leave out its payload, which then counts as an empty
//     object; a payload of null is refused (B18, B22).
//   - Faults come in this order: members that occur twice, version, type, the
//     rest. The list ends at MaxFaults.
//   - If a member is repeated inside `delivery`, `authorization` or a control
//     payload, the last wins, as in most parsers. A repeated filter member is
//     rejected.
//   - An id longer than 512 bytes is echoed as null, without a causation_id, to
//     keep the reply small.
//   - A lone surrogate escape is read as U+FFFD and forwarded unchanged.
//   - `from_cursor` and `expires_at` of a filter may be null; no other known
//     member may.
//   - A filter value is at most 512 bytes, the longest identity (B20). An empty
//     one is legal and matches nothing.
//   - The id in a cursor must be a valid event id (B20). A 19-digit number that
//     overflows saturates at math.MaxInt64.
//   - `authorization` of a domain event is forwarded like any other member.
//
// Thread rule: a Scanner, an IDs and an Author belong to one loop. All else is
// pure or immutable and may be used by any goroutine.
//
// Byte ownership: a message is borrowed until the next Scan, as are the slices
// in its Envelope and control requests. A stored form belongs to the caller;
// Attributes read from it share its bytes.
//
// Invariants:
//
//   - AEPWSCODEC-1: input is never modified, and values are forwarded byte for
//     byte (B17).
//   - AEPWSCODEC-2: scanning takes linear time, and does not allocate for a
//     valid message.
//   - AEPWSCODEC-3: a delivered event keeps its members in their original
//     order, with delivery last.
//   - AEPWSCODEC-4: an event that a filter matches yields at least one key of
//     each of the filter's candidate sets; equal canonical texts match the same
//     events.
//   - AEPWSCODEC-5: whatever is written is one valid JSON text in UTF-8.
//
// Rule numbers refer to the aepws contract in docs/protocols.
package aepws
