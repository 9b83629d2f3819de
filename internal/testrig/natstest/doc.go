// Package natstest runs real NATS servers with JetStream on loopback. Only
// tests import it.
//
// SLUICE_NATS_SERVER names the program; "make test-cluster" sets it. Without it,
// a test that needs a server is skipped.
//
// A Link in front of a server makes the way to it slow, silent or cut.
//
// Thread rule: a Server is used by one goroutine at a time.
package natstest
