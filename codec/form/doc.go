// Package form checks the fields of a question, and the values that it is allowed with (R5090, R5091).
//
// The public client uses it too, so it imports only the standard library.
//
// Thread rule: any goroutine may call its functions. They borrow their input until return.
package form
