// Package fastutf8 checks long texts for valid UTF-8 with sonic, on amd64 only:
// sonic has no vector code for it on arm64, and does not compile for 32-bit
// processors. Any goroutine may call its functions.
//
// The gain is in long texts that are not ASCII, such as Chinese or Russian, and
// it needs AVX2. Pure ASCII never goes to sonic, which without AVX2 checks it
// far more slowly than the standard library does.
package fastutf8
