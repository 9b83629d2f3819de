// Package aepcmd holds the commands of the aep surface: login, logout, open, tail,
// forward, emit, control, sessions, timeline, history, validate and demo. It owns
// their flags, help and output; the packages next to it do the work.
//
// Thread rule: a command runs in the caller's goroutine.
package aepcmd
