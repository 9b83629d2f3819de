package synccmd

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/sluice-relay/sluice/internal/client/cmdline"
	"github.com/sluice-relay/sluice/internal/sync/syncstore"
	"github.com/sluice-relay/sluice/internal/testrig/manual"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
)

// The continuous backup of docs/other-protocols/sync-backup.md survives the loss of the disk,
// and continues after a restore.
func TestBackupWithLitestream(t *testing.T) {
	tools := os.Getenv("SLUICE_LITESTREAM")
	if tools == "" {
		t.Skip(`this test needs Litestream: run "make test-backup"`)
	}
	r := newBackupRig(t, tools)
	r.Save("litestream.yml", r.block("Continuous backup", "yaml").Text)
	kill := r.replicate() // before there is a database
	for range 2 {
		r.disaster(func() {
			// Enough for Litestream to checkpoint while the relay writes.
			goal := r.summary(r.data).StoredBytes + 6<<20
			poll.Until(t, "load", func() bool { return r.summary(r.data).StoredBytes >= goal })
			r.awaitBackup()
			kill()
		}, func() {
			r.runSection("Restore")
			kill = r.replicate()
		})
	}
}

func TestBackupWithSnapshot(t *testing.T) {
	r := newBackupRig(t)
	r.disaster(func() { r.runSection("Snapshots") }, func() { r.runSection("Restore a snapshot") })
}

// backupRig is a relay, a device, and a shell for the commands of the page.
type backupRig struct {
	*manual.Runner
	data, url, laptop string
}

func newBackupRig(t *testing.T, path ...string) *backupRig {
	r := &backupRig{Runner: manual.NewRunner(t, "SLUICE_SURFACES=sync")}
	r.data, r.url = filepath.Join(r.Dir, "data"), r.Rewrite("http://127.0.0.1:8787")
	path = append(path, filepath.Join(r.Dir, "bin"), os.Getenv("PATH"))
	r.Env = append(r.Env, "PATH="+strings.Join(path, ":"), "SLUICE_DATA="+r.data, "BACKUP_URL=file://"+r.Dir+"/backup")
	r.Serve("sluice serve")
	r.laptop = restored(t, "laptop", r.url)
	return r
}

// disaster backs up under load, writes more, kills the relay, deletes its data
// and restores it. A new device must get exactly what was backed up, and the
// rest once the laptop has synced.
func (r *backupRig) disaster(backUp, restore func()) {
	t := r.T
	wantBackedUp := r.write()
	stopLoad := r.load()
	backUp()
	wantEverything := r.write()
	r.StopRelay()
	stopLoad()
	if err := os.RemoveAll(r.data); err != nil {
		t.Fatal(err)
	}

	restore()
	r.Serve("sluice serve")
	phone := restored(t, "phone", r.url)
	wantBackedUp(phone)
	mustDevice(t, r.laptop, "", "sync")
	wantEverything(phone)
	wantSync(t, "check", runSync(t, nil, "check", "--quick-check", "--data", r.data), cmdline.ExitOK, "", "")
}

// write sends a row and a file from the laptop. It returns a check that a sync
// brings another device to the laptop's present state.
func (r *backupRig) write() func(device string) {
	t := r.T
	blob, file := attachRandom(t, r.laptop)
	mustDevice(t, r.laptop, "", "put", "notes", "latest", `{"file":"`+blob+`"}`, "--sync")
	want := mustDevice(t, r.laptop, "", "export")
	return func(device string) {
		t.Helper()
		mustDevice(t, device, "", "sync")
		if got := mustDevice(t, device, "", "export"); got != want {
			t.Fatalf("the device has:\n%swant:\n%s", got, want)
		}
		wantAttachment(t, device, blob, file)
	}
}

// load keeps a device of another owner writing until stop is called.
func (r *backupRig) load() (stop func()) {
	dir := filepath.Join(r.T.TempDir(), "load")
	mustDevice(r.T, dir, testKey, "restore", "--name", "load", "--phrase-file", "-", "--relay", r.url)
	var rows strings.Builder
	for i := range 50 {
		fmt.Fprintf(&rows, `{"table":"load","id":"%d","row":{"text":"%2000d"}}`+"\n", i, i)
	}
	ctx, cancel := context.WithCancel(r.T.Context())
	var running sync.WaitGroup
	running.Go(func() {
		for ctx.Err() == nil {
			deviceIn(r.T, dir, rows.String(), "put", "--lines", "-", "--sync") // fails once the relay is killed
		}
	})
	r.T.Cleanup(running.Wait)
	return func() { cancel(); running.Wait() }
}

func (r *backupRig) replicate() (kill func()) {
	return r.Start(r.block("Continuous backup", "sh"))
}

// awaitBackup waits until the backup has all that the relay has now. Every
// restore on the way must succeed.
func (r *backupRig) awaitBackup() {
	want := r.summary(r.data).LastSeq
	poll.Until(r.T, "the backup catches up", func() bool {
		if files, _ := filepath.Glob(r.Dir + "/backup/ltx/*/*.ltx"); len(files) < 2 {
			return false // the first file may predate the relay's tables
		}
		r.runSection("Test the backup")
		return r.summary(filepath.Join(r.Dir, "drill.db")).LastSeq >= want
	})
}

func (r *backupRig) summary(data string) (s syncstore.Summary) {
	o := runSync(r.T, nil, "status", "--json", "--data", data)
	if err := json.Unmarshal([]byte(o.Stdout), &s); err != nil {
		r.T.Fatalf("sync status: %v: %s", err, o.Stderr)
	}
	return s
}

// runSection runs the commands under a heading of the page.
func (r *backupRig) runSection(heading string) { r.Run(r.block(heading, "sh")) }

func (r *backupRig) block(heading, language string) manual.Example {
	return manual.ExampleUnder(r.T, "other-protocols/sync-backup.md", heading, language)
}

// Covers R2815 and R2816.
func TestSyncBackupToStandardOutput(t *testing.T) {
	_, dir := stored(t)
	backup := runSync(t, nil, "backup", "--data", dir, "-")
	wantSync(t, "backup", backup, cmdline.ExitOK, "SQLite format 3", "to standard output")
	check := func(text string, code int, stderr string) {
		t.Helper()
		wantSync(t, "check", sluice.Run(t, strings.NewReader(text), nil, "sync", "check", "--quick-check", "--data", "-"), code, "", stderr)
	}
	check(backup.Stdout, cmdline.ExitOK, "all is well")
	check(backup.Stdout[:len(backup.Stdout)-1], cmdline.ExitFailed, "not whole")
}
