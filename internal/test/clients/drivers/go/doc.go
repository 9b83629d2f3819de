// Command go lets the suite of the clients drive the Go client. Each line of
// standard input is a request, and each request gets one line of standard output.
// It uses only the client's public API, and adds no logic.
package main
