// Package fastutf8 checks long texts for valid UTF-8 with sonic, on amd64 only:
// sonic has no vector code for it on arm64, and does not compile for 32-bit
// processors. Any goroutine may call its functions.
package fastutf8
