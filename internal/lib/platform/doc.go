// Package platform hides the differences between Unix and Windows that the
// client commands meet: file locks, syncing and replacing files, private files,
// error numbers, console modes and detached processes.
//
// On Unix a lock is flock(2) on the file or directory itself, so all versions of
// Sluice exclude each other. Windows cannot lock a directory, and its locks also
// block readers, so there the lock is on an empty file that ends in ".lock".
package platform
