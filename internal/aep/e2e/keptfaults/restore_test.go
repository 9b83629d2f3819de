package keptfaults

import (
	"os"
	"path/filepath"
	"testing"
)

// takeAndRestore takes an Allow after a backup that has it untaken, and goes back to that
// backup. It returns the call, and one that was denied before the backup.
func takeAndRestore(n *node, backUp, restore func()) (spent, refused call) {
	j := n.startJournal()
	spent = j.answered(n, "spent", "allow")
	refused = j.answered(n, "refused", "deny")
	j.stop() // its cursor would not survive
	n.stop()
	backUp()
	n.start(current)
	n.wantOneTake(spent)
	n.stop()
	restore()
	n.start(current)
	return spent, refused
}

func TestRestoredFileRepeatsNoTake(t *testing.T) {
	t.Parallel()
	n := newFileWorld(t).join(current)
	backup := filepath.Join(t.TempDir(), "backup.db")
	spent, refused := takeAndRestore(n,
		func() { n.command("", "history", "backup", backup) },
		func() { n.command("", "history", "restore", backup) })
	n.wantAsk(spent.again(), "void")
	n.wantAsk(refused.again(), denied)
}

// copyStreams returns functions that save and restore the files of NATS's streams, while
// the server is stopped.
func (w *world) copyStreams(streams ...string) (backUp, restore func()) {
	server := w.nats.Servers[0]
	live := filepath.Join(server.Dir, "jetstream", "$G", "streams")
	saved := w.tb.TempDir()
	replace := func(to, from string) {
		server.Stop()
		for _, stream := range streams {
			must(w.tb, os.RemoveAll(filepath.Join(to, stream)))
			must(w.tb, os.CopyFS(filepath.Join(to, stream), os.DirFS(filepath.Join(from, stream))))
		}
		server.Start()
		w.nats.WaitReady()
	}
	return func() { replace(saved, live) }, func() { replace(live, saved) }
}

func TestRestoredClusterHistoryRepeatsNoTake(t *testing.T) {
	t.Parallel()
	n := newClusterWorld(t, 1).join(current)
	backUp, restore := n.copyStreams(logStream)
	spent, refused := takeAndRestore(n, backUp, restore)
	n.wantAsk(spent.again(), "taken")
	n.wantAsk(refused.again(), denied)
}

func TestRestoredClusterRecordsRepeatNoTakeOnceVoided(t *testing.T) {
	t.Parallel()
	n := newClusterWorld(t, 1).join(current)
	backUp, restore := n.copyStreams(logStream, recordStream)
	spent, refused := takeAndRestore(n, backUp, func() {
		restore()
		n.command("", "history", "void")
	})
	n.wantAsk(spent.again(), "void")
	n.wantAsk(refused.again(), denied)
}
