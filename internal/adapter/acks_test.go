package adapter

import "testing"

// R2543
func TestCommandCannotTakeAnothersAcknowledgement(t *testing.T) {
	var acks Acks
	acks.Add([]byte(`{"source":"a","id":"1","SOURCE":"b","ID":"2"}`), Ack{})
	if _, found := acks.Find([]byte(`{"source":"b","id":"2"}`)); found {
		t.Error("a new command counts as a retry")
	}
	if _, found := acks.Find([]byte(`{"source":"a","id":"1"}`)); !found {
		t.Error("a retry counts as a new command")
	}
}
