package device

import (
	"bytes"
	"log/slog"
	"sync/atomic"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/poll"
)

// phraseWarnings counts the log lines that ask to check the phrase.
type phraseWarnings struct{ atomic.Int64 }

func (w *phraseWarnings) Write(line []byte) (int, error) {
	w.Add(int64(bytes.Count(line, []byte("check the phrase"))))
	return len(line), nil
}

// D38: Follow warns once if it finds no event of its owner.
func TestFollowWarnsIfEmpty(t *testing.T) {
	t.Parallel()
	a, _, _, _, s := pairOn(t)
	var warnings phraseWarnings
	o := a.o
	o.Log = slog.New(slog.NewTextHandler(&warnings, nil))
	d := makeDevice(t, owner(t), "mistyped", o)
	if err := d.NoteRestored(); err != nil {
		t.Fatal(err)
	}
	join(t, d, s.url)
	follow(t, d, 0)
	poll.Until(t, "the warning", func() bool { return warnings.Load() > 0 })
	d.checkPhraseOnceAllSynced()
	if n := warnings.Load(); n != 1 {
		t.Errorf("%d warnings, want 1", n)
	}
}

// D38: another device's rows prove the phrase, even if this one has pushed first.
func TestFollowDoesNotWarnAfterAnEarlyPush(t *testing.T) {
	t.Parallel()
	a, b, _, _, _ := pairOn(t)
	var warnings phraseWarnings
	b.o.Log = slog.New(slog.NewTextHandler(&warnings, nil))
	put(t, a, "theirs", "x")
	synced(t, a)
	put(t, b, "own", "x")
	if err := b.newLink(relayOf(t, b), false, nil).push(t.Context()); err != nil {
		t.Fatal(err)
	}
	if err := b.NoteRestored(); err != nil {
		t.Fatal(err)
	}
	follow(t, b, 0)
	poll.Until(t, "the verdict", func() bool { return !b.directory().has(restoredFile) })
	if n := warnings.Load(); n != 0 {
		t.Errorf("%d warnings", n)
	}
}
