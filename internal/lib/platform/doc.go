// Package platform hides the differences between Linux, macOS and Windows: file
// locks, syncing, rewriting and replacing files, read-ahead,
// private files, owners, error numbers, console modes,
// priorities, signals, child processes and the identity of other processes and of a
// socket's owner. The relay's sockets are in engine/netloop.
//
// On Unix a lock is flock(2) on the file or directory itself, so all versions of
// Sluice exclude each other. Windows cannot lock a directory, and its locks also
// block readers, so there the lock is on an empty file that ends in ".lock".
package platform
