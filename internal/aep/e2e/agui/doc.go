// Package agui tests the product of docs/ag-ui.md: the packed client's entry
// point for AG-UI, with the files of docs/examples/ag-ui and a relay process.
// The files named cases* drive it with AG-UI's own client, which verifies every
// stream. Their agents stop in mid-reply until a case lets them go on.
// The files named page* build the example as the manual does, and use its page
// in Chromium. The files named seeded* take random steps in one thread, and
// check after each what must always hold.
//
// It has only tests. Those that run scripts need Node, and skip outside
// "make test-clients". Those that need CopilotKit or Mastra also need
// SLUICE_SLOW=1. Everything listens on loopback.
//
// Thread rule: the test's goroutine owns the relay and the script.
package agui
