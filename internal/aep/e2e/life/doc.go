// Package life tests that one feature never stops another. A life takes the real program, with a
// tiny history in a file or in NATS, through a random order of documented operations, and checks
// the plain promises against a model after each step.
//
// A life leaves out a third of the operations, and asks no question of its own before a step
// has. Otherwise its checks would fix the order in which features first meet.
//
// To cover a new feature, add its operation to the table in operations_test.go, and what it
// promises to the one in promises_test.go. A failure prints the command that repeats it.
package life
