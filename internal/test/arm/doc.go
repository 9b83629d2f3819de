// Package arm runs the relay's main job with the build for Linux on arm64, in an
// emulator: with a history and TLS, across a kill, and on this machine's data.
//
// The tests run only under "make test-arm", which sets SLUICE_ARM to the program and
// SLUICE_EMULATOR to the command that runs it.
package arm
