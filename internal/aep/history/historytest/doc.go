// Package historytest has what tests of the history share: Memory, a log with
// faults; Run, the suite that every history.Log must pass; MemoryBucket and
// RunBucket, the same for a history.Bucket; RunRecords, the suite for history.Records;
// and Ledger, the model of what a reader
// with a cursor must receive.
package historytest
