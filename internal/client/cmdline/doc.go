// Package cmdline holds what both programs share: usage errors, suggestions for
// typos, wrapping of help, and turning an error into a line on stderr and an
// exit code. It also keeps a closed stderr from ending the process.
//
// Thread rule: any goroutine; [ProtectStderr] runs before others start.
package cmdline
