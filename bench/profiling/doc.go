// Package profiling keeps the runs of "sluicebench profile", and compares two of them.
//
// Each run has a folder of its own, with the program that was profiled:
//
//	profiles/out/04b1ea09c3d1-20261230-113005/   LOAD.cpu.pprof and so on, and sluice
//	profiles/out/latest                          a link to the latest folder
//	profiles/out/LOAD.cpu.pprof                  a link into the latest folder with that load
//
// It never deletes a profile, and never records one: package runner does.
//
// Thread rule: any goroutine, but only one process at a time may publish into a directory.
package profiling
