// Package testcert makes certificate authorities and P-256 server certificates
// for tests and benchmarks. It panics where only a broken machine can fail.
//
// Thread rule: any goroutine.
package testcert
