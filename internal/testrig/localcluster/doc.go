// Localcluster is "make cluster". It runs three NATS servers, three relays, a
// proxy and the demo on loopback, and restarts any of them that ends. After
// SIGINT, SIGTERM or SIGHUP it kills them and removes their files.
//
// Usage:
//
//	localcluster SLUICE NATS-SERVER
//
// Thread rule: one goroutine supervises each process.
package main
