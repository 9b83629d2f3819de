// Package board uses the board in Chromium, as a person does, against a real
// relay and scripted agents. It has tests only; "make test-clients" runs them.
//
// Scenarios run in parallel, and take turns with a few browsers. Each has its own
// relay, and is a function in testdata that finds what it uses by role and
// accessible name. Every scenario also fails on a script error, a policy violation,
// a request to another origin, or a second WebSocket in a tab.
//
// One test uses Firefox, whose push service can be replaced, in a network namespace.
// "make test-webkit" runs a short tour of the board and the client in WebKitGTK.
//
// internal/adapter/e2e/agents answers the real Claude Code from the board.
//
// Thread rule: a relay and its script belong to their test.
package board
