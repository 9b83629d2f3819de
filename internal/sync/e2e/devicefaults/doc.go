// Package devicefaults tests sync devices under faults: relays that lie, lose
// or corrupt data, killed processes, and the hard cases of the device contract.
// Relays and devices are real; a proxy between them injects the faults. It has
// tests only.
//
// Specification: the device's contract, rules D11, D20, D21, D30 to D39 and D50
// to D52; TestHardCase07... is case 7 of its section 7.
//
// Invariants, whatever a relay does:
//
//   - DEVICEFAULTS-1: a device applies only unaltered rows that one of the
//     owner's devices wrote.
//   - DEVICEFAULTS-2: once the relay is honest, all devices converge.
//   - DEVICEFAULTS-3: no lie makes a device spin: requests are bounded for each
//     Sync, and for each minute of Follow.
//   - DEVICEFAULTS-4: what is refused is counted, with its reason, and status
//     shows it.
//   - DEVICEFAULTS-5: the bearer token goes to no host but the relay's.
//   - DEVICEFAULTS-6: no answer, however long, is held in memory beyond the
//     bound of its kind.
//
// And when its process is killed:
//
//   - DEVICEFAULTS-7: no row is lost that Put returned, and no HLC is used
//     twice.
//   - DEVICEFAULTS-8: no write is sealed under two event IDs, and every event
//     on the relay decrypts.
//
// SLUICE_KILLS sets the number of kills per test; see "make kills". Tests print
// their random seed, and -devicefaults.seed repeats it.
//
// Thread rule: each test waits for the goroutines that it starts.
package devicefaults
