// Package team sets up the packaged relay for a team, and lets people in and out.
// It does the work of sluice init, invite, revoke and people.
//
// It only edits the files in /etc/sluice of a [Machine]. It never talks to the
// relay or to systemd: the relay watches its access file (R604), and has no route
// that changes grants. To find that file and the relay's address, the package reads
// the environment files as the unit does. Whether the relay can read a file, it
// works out from owners, modes and what the unit hides, and whether it accepts an
// access file, with the relay's own check. A disk image has no relay to ask, and a
// relay that is stopped or slow must not fail an edit.
//
// Invariants:
//
//   - TEAM-1 [Machine.Init] changes no file that exists.
//   - TEAM-2 A file gets its name only once it is valid, on disk, and has its
//     owner and mode.
//   - TEAM-3 An edit holds the lock of /etc/sluice from reading to renaming. The
//     lock is on the directory, because a rename replaces the file.
//
// Thread rule: any goroutine but a loop, and any number of processes.
//
// Specification: docs/protocols/access.md, section 7; trust.md, section 5;
// systemd.exec(5), EnvironmentFile.
package team
