// Package goclient tests what only the Go client has, against a real relay: its
// examples in another module, its contexts and goroutines, and its speed beside
// "sluice emit --ws". Package clients tests what all clients share.
package goclient
