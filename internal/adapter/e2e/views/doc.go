// Package views checks that the board and "sluice timeline" understand what the adapter
// publishes. It has only tests.
//
// No event is written by hand. Hook payloads go through the adapter's mapping and
// redaction, and the events go to the timeline's builder and to the board's modules.
// Those run in Node; without Node, the tests are skipped.
package views
