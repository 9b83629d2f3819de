// Package wine takes the build for Windows through a user's first steps, under Wine
// and against a relay on Linux.
//
// The tests run only under "make test-wine", which sets SLUICE_EXE to the program and
// SLUICE_WINE to the directory that has wine64 and wineserver64.
package wine
