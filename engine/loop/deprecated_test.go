package loop_test

import "testing"

//lint:file-ignore SA1019 this file tests the deprecated names.

func TestDeprecatedNamesForward(t *testing.T) {
	l, _ := newLoop()
	if l.IsRung() || l.Rung() {
		t.Fatal("a new loop has a turn scheduled")
	}
	l.Ring()
	if !l.IsRung() || !l.Rung() || l.Executes != 1 {
		t.Errorf("after Ring: IsRung %v, Rung %v, %d turns scheduled", l.IsRung(), l.Rung(), l.Executes)
	}
}
