package aepwsstore

import (
	"reflect"
	"testing"
)

func TestDeadLetterHeadsOmitTheText(t *testing.T) {
	l := fresh(t, func(*Config) {})
	want := dead("second")
	wantErr(t, "bury", bury(l, dead("first")), nil)
	wantErr(t, "bury", bury(l, want), nil)
	want.Text = nil
	if got, err := l.DeadLetterHeads(1); err != nil || len(got) != 1 || !reflect.DeepEqual(got[0].DeadLetter, want) {
		t.Errorf("got %+v, %v", got, err)
	}
}
