// Package model tests the sync surface over HTTP, against in-process relays
// and relay processes that it kills. It has tests only.
//
// Specification: the sync relay's contract. Three kinds of tests:
//
//   - The model: two or three devices of one owner with outbox, cursor and seen
//     set, as the contract's section 11 describes clients, and under them a
//     relay that is restarted, killed, wiped, restored from older copies and
//     compacted at random. The seed is printed; -syncmodel.seed repeats it.
//   - The hard cases of section 12: TestHardCase17... is case 17.
//   - Envelopes that were sealed with AES-256-GCM, which must still open after
//     they went through the relay (S19).
//
// Invariants of the model:
//
//   - SYNCMODEL-1: once faults stop, all devices converge in a bounded number
//     of rounds on each stream's greatest event ID.
//   - SYNCMODEL-2: an event is never lost once its device has pushed it and
//     pulled past it. If the relay loses its history between the two, that
//     device is not told, and others may miss the event until it repairs. See
//     TestRestoreBeforePull.
//   - SYNCMODEL-3: a number is never given to two events, and a cursor never
//     goes back.
//   - SYNCMODEL-4: a device repairs at most once for each time history was
//     lost.
//   - SYNCMODEL-5: what is pulled is byte for byte what was pushed.
//   - SYNCMODEL-6: the store's invariants hold whenever the relay is stopped
//     (S49).
//
// With SEQ_FLOOR=auto these hold for cursors above 2^40 only: see TestAutoGap
// for those that a store issued in its first ten minutes (S35).
//
// TestRealModel runs the same model with internal/sync/device: real encryption,
// databases, and clocks up to an hour off. Relays are wiped, restored, killed,
// added and removed. Devices are reopened or recovered from the phrase in
// mid-run, and one loses its disk. These devices keep an event until they have
// pulled it back, so stronger invariants hold:
//
//   - SYNCMODEL-7: once faults stop and clocks agree, all devices converge in a
//     bounded number of rounds on the writes with the greatest HLC, with
//     nothing left to push. A Sync with healthy relays never fails.
//   - SYNCMODEL-8: devices and relays hold only rows that were really written.
//   - SYNCMODEL-9: each relay then has every row's winner, and nothing else
//     after compaction. All of it decrypts.
//   - SYNCMODEL-10: a device re-seeds a relay at most once for each time it
//     lost history.
//
// TestRealModelDamage also damages events and cuts pages on their way to
// devices. TestRealModelClocks sets clocks a year ahead or behind and corrects
// them, with edits unsent and already sent. Stamps change there, so
// SYNCMODEL-12 defines the winners.
//
//   - SYNCMODEL-11: a Sync succeeds only if no damaged event is missing. Damage
//     heals without the user, unless it hit the event's id or stream.
//   - SYNCMODEL-12: after the repairs that the devices advise, no row is lost
//     or ahead. No winner was overwritten by a device that showed it, or is
//     older than an edit with a correct stamp.
//   - SYNCMODEL-13: edits made after that win, even when the wrong stamps
//     become due.
//
// The model tolerates three known gaps in clock repairs:
//
//   - A relay that is wiped or restored can lose a repair before a device has
//     learned of it. That device can then bring back an edit from the future,
//     over one that another device has made since. TestRealModelClocksWithoutLoss
//     has no such relay, and tolerates none of this.
//   - An event that other devices purge during a Sync can count as withheld
//     until the next Sync.
//   - A damaged event that is retracted can stay missing until it is accepted.
package model
