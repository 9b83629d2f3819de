package keeper_test

import (
	"testing"
	"time"
)

func TestARecordThatHasJustChangedIsNotReadAgain(t *testing.T) {
	withNode(t, func(t *testing.T, n *node) {
		q := n.open("k")
		n.pass(time.Minute)
		n.command("ada", allow(q), "accepted")
		before := n.file.reads.Load()
		n.want("k", "allow by ada")
		n.pass(time.Minute)
		wantEqual(t, "reads for the take and its note", n.file.reads.Load(), before)
		n.want("k", "taken")
		wantEqual(t, "reads for a call that changes nothing", n.file.reads.Load(), before+1)
	})
}

// Covers R5014.
func TestAnAllowIsNotDecidedByAnOutdatedGuess(t *testing.T) {
	withNode(t, func(t *testing.T, a *node) {
		// Neither node hears of the other's writes in time.
		b := start(t, a.path, &file{}, time.Hour)
		a.allowed("taken")
		b.want("taken", "allow by ada")
		a.want("taken", "taken")

		a.open("withdrawn")
		wantEqual(t, "the state", b.withdraw("ci", "withdrawn"), "withdrawn")
		a.want("withdrawn", "withdrawn")

		q := a.open("late")
		wantEqual(t, "the state", b.withdraw("ci", "late"), "withdrawn")
		a.command("ada", allow(q), "question-closed")
	})
}
