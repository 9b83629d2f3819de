// Package postings lets a reader who is behind skip the events that cannot match
// her filter. A List says, for one block of events, which of them have each key.
// It only chooses candidates: the reader still tests each of them.
package postings
