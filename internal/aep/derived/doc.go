// Package derived owns what a relay derives from its log and keeps in checkpoints: the
// summaries, the totals of usage, and the ids from OpenTelemetry.
package derived
