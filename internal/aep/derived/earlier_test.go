package derived_test

import (
	"context"
	"errors"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/history/historystore"
	"github.com/sluice-relay/sluice/internal/aep/history/historytest"
	"github.com/sluice-relay/sluice/internal/aep/store"
	"github.com/sluice-relay/sluice/internal/auth"
)

// markErased gives blue a time of erasure in the access file.
func (r *rig) markErased(at time.Time) {
	r.t.Helper()
	access, err := auth.ParseAccess("access.toml", []byte("[fleet.blue]\nerased = "+at.UTC().Format(time.RFC3339Nano)+"\n"))
	if err == nil {
		_, err = r.hub.Auth.Load(nil, access)
	}
	if err != nil {
		r.t.Fatal(err)
	}
}

// search runs the checks that are due, as the relay does.
func (r *rig) search(w *auth.Withholding) {
	for _, f := range w.List() {
		w.Check(f, func() (string, error) { return r.node.FindFleet(f.Fleet, f.Erased) })
	}
}

func (r *rig) wantWithheld(want error) {
	r.t.Helper()
	if err := r.hub.Auth.Withheld("blue"); !errors.Is(err, want) {
		r.t.Fatalf("got %v, want %v", err, want)
	}
}

// Covers R3921.
func TestAnEarlierSummaryIsFoundInTheCatalog(t *testing.T) {
	withFile(t, historystore.Config{}, func(t *testing.T, r *rig) {
		before := time.Now()
		time.Sleep(time.Second)
		r.store(startOf("old"))
		erased := time.Now()
		time.Sleep(time.Second)
		r.store(startOf("new"))
		r.restart(t)
		r.hub.Find("blue").Summaries.Clear() // as if none had been loaded
		for at, want := range map[time.Time]string{before: "", erased: "the summaries of its sessions"} {
			if place, err := r.node.FindFleet("blue", at); place != want || err != nil {
				t.Errorf("up to %v: found %q, %v; want %q", at, place, err, want)
			}
		}
	})
}

// Covers R3922.
func TestTotalsThatComeLateFromTheBucketWithholdTheirFleet(t *testing.T) {
	withCluster(t, func(c memoryCluster, _ *rig) {
		c.bucket.Fail(os.ErrDeadlineExceeded)
		late := c.join(historytest.NewMemory())
		w := late.hub.Auth.StartWithholding()
		late.markErased(time.Now())
		late.search(w)
		late.wantWithheld(nil)

		c.bucket.Fail(nil)
		time.Sleep(3 * time.Minute)
		late.wantTokens(100)
		late.wantWithheld(auth.ErrWithheld)
	})
}

// copiedFile is a log that the journal takes for a file, which can be copied back beneath it.
type copiedFile struct{ *historytest.Memory }

func (l copiedFile) State(ctx context.Context) (history.State, error) {
	state, err := l.Memory.State(ctx)
	state.Drops = &history.Drops{}
	return state, err
}

// Covers R3922.
func TestAFileThatLosesItsErasureWithholdsTheFleet(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := copiedFile{historytest.NewMemory()}
		r := &rig{t: t, hub: newHub(), journal: history.New(history.Config{Log: log})}
		w := r.hub.Auth.StartWithholding()
		r.node = store.New(r.hub, "boot", store.Hooks{OnBoot: func(string) {}})
		r.node.Attach(nil)
		if err := r.journal.Start(t.Context(), r.node.UseJournal(r.journal)); err != nil {
			t.Fatal(err)
		}
		defer r.journal.Close(t.Context())
		r.store(startOf("old"))
		r.erase()
		r.markErased(r.hub.ErasedAt("blue"))
		r.wantWithheld(nil)

		backup, release := log.Batches()[0], log.Lag()
		log.Replace()
		if _, err := log.Append(t.Context(), "backup", backup); err != nil {
			t.Fatal(err)
		}
		release()
		time.Sleep(time.Minute)
		r.search(w)
		r.wantWithheld(auth.ErrWithheld)
	})
}
