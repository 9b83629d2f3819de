// Package approval checks who has sent an answer, and which text its sender has read.
// What fits a question's options is the caller's to decide.
//
// The public client uses it too, so it imports only the standard library.
//
// Thread rule: any goroutine may call its functions. They borrow their input until return.
package approval
