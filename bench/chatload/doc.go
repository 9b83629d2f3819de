// Package chatload measures what streamed replies cost a relay with a history,
// with and without joining their pieces. It also measures the CPU time of a reply
// in each format of the JavaScript client: the AI SDK and AG-UI.
//
// It writes and reads with the Go client, as a product would. A run fails unless
// the pieces give every reader exactly the text that was written.
//
// Thread rule: a round starts its own goroutines, and ends them before it returns.
package chatload
