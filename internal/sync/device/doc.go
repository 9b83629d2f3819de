// Package device is the client of the encrypted sync relay. It keeps one owner's
// rows in a directory and syncs them with the owner's other devices through
// relays, which see only ciphertext. It implements docs/protocols/sync-device.md.
//
// A write is one local transaction and needs no network. Sync updates every
// relay once; Follow does so continuously. Both use the same steps, and keep all
// state in the store, so several processes may share a directory:
//
//	check  if the relay has lost the owner, queue every row for it again (D35)
//	clock  restamp unsent edits from the future (D22)
//	scrub  purge the streams of events that a clock repair retracted (D24)
//	push   seal new events, send the queued ones, record the acknowledgements
//	pull   fetch and decrypt a page, and store it with its cursor (D32)
//	free   delete the chunks of outdated manifests (D53)
//
// Each relay has its own queue of the events that it must still receive. Its pushes
// and its pulls each have their own stored back-off (D34), so a refused push never
// stops pulls, and one relay's failure never stops another.
//
// A push sends deletions first, so that they can make room (D44). It skips events
// that are refused for their size or for lack of room, and names them (D45).
//
// Relays are not trusted. Responses are bounded, envelopes are authenticated
// before use, and an event counts as delivered only when a pull returns it. A
// request ends when it makes no progress, and later ones shrink (D42).
//
// Over a connection with high latency, requests overlap: the chunks of all files share
// a pool (pool.go), and several pushes (inflight.go) and pages (pager.go) are in
// flight at once. Their number adapts to the time that they take (window.go) and to
// the relay's limits (concurrency.go). Where room may run out, files are stored one
// after another, so that a full relay has whole ones (fileorder.go).
//
// A blob is a manifest, stored as a row of the table "blob", and sealed chunks
// named by their hashes (D50, D51). Every device that holds chunks uploads them.
// A relay without room for chunks still gets the rows, but Sync fails (D47). The last
// chunks that it took show whether a restore has lost any (lastchunks.go).
//
// A re-key (D39) changes the database's owner in one transaction, and then the
// file "credential"; directory.settle recovers from a crash in between. Syncs do
// the rest at each relay: push everything, reseal the blobs, and close the old
// owner with "credential.old". There is never more than one old owner.
// CloseOwner and CloseFirst close it earlier, once the device holds its data (D58).
//
// Thread rule: any goroutine may use a Device. Sync runs one goroutine per relay,
// up to eight at once; Follow runs up to four per relay and three more. A large
// page is decrypted on all cores. Each chunk in a pool, each push in transit and
// each early page has a goroutine, as has the pull during a push. All have ended
// when the call returns.
//
// Invariants:
//
//   - DEVICE-1: only envelopes, sealed chunks, their hashes, stream ids and the
//     token leave the device. The token goes only to configured relays and never
//     follows a redirect.
//   - DEVICE-2: a cursor is stored in the transaction that applies its page, and
//     only if cursor and generation are unchanged since the request.
//   - DEVICE-3: an event that cannot be opened stops nothing (D11). It counts as
//     missing until it is recovered, superseded or accepted (D40, D41).
//   - DEVICE-4: every drain ends: at an empty page, at a repeated cursor, or
//     after idlePages pages without new events.
//   - DEVICE-5: a relay is re-seeded only after it has lost the owner: at most
//     once per Sync, and in Follow only after a pause.
//   - DEVICE-6: a page is at most maxPageBytes and any other response at most
//     maxAnswerBytes. A drain holds two pages at a time, and up to maxBatches
//     early ones of maxEarlyBytes.
//   - DEVICE-7: errors, logs and status contain no secret.
//   - DEVICE-8: the credential matches the database's owner, or the next Open
//     makes it match. Credentials change only under the directory's lock.
//   - DEVICE-9: a chunk's hash is verified before decryption, and a blob's
//     SHA-256 before the caller gets any of it (D52).
//   - DEVICE-10: a chunk is removed, here or at a relay, only if no live or
//     deferred manifest names it, and it either belonged to an outdated manifest
//     or is older than sweepAge while no blob is being built. A local copy that
//     cannot be decrypted is removed too.
//   - DEVICE-11: an old owner is closed at a relay only when the relay has all
//     rows and all blobs that fit, and no local blob needs the old key. Before a
//     further re-key it is also closed if the new owner is, or by force. Only the
//     user can have it closed earlier (D58).
//
// Rejected designs:
//
//   - Stopping a cursor at a damaged event: one broken event would block all
//     later ones.
//   - Moving the clock forward to a relay's: one wrong relay would date every
//     edit in the future.
//   - Always trusting a relay's clock: one that is behind would move correct
//     stamps back, and newer edits would lose.
//   - Deleting all chunks that no local manifest names: another device's chunks
//     arrive before their manifest.
//   - Uploading all files side by side, and deleting the incomplete ones when the
//     relay is full: another device may count on those chunks.
package device
