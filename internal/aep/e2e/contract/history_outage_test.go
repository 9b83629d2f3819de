package contract

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/history/historystore"
	"github.com/sluice-relay/sluice/internal/lib/sqldb"
	"github.com/sluice-relay/sluice/internal/testrig/fixture"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// Covers R803 and R807.
func TestSocketIsHeldBackWhileTheDatabaseIsLocked(t *testing.T) {
	t.Parallel()
	env := historyEnv(t)
	env["SLUICE_ADMIN"] = "127.0.0.1:0"
	r := fixture.Run(t, fixture.Config(t, env))
	publisher, consumer := r.Socket(t, ""), r.Socket(t, "")
	consumer.Subscribe(`{"type":"subscribe","id":"a"}`)
	db, err := sqldb.Open(sqldb.Source(filepath.Join(env["SLUICE_DATA"], historystore.FileName), poll.Patience))
	fixture.NoError(t, err)
	defer db.Close()
	fixture.NoError(t, db.Begin())

	var events []string
	for seq := range uint64(400) { // 4 MB
		events = append(events, relaytest.Padded("s", seq, "notice", 10_000).JSON())
	}
	sent := make(chan error, 1)
	go func() {
		var err error
		for i := 0; i < len(events) && err == nil; i++ {
			err = publisher.SendText(events[i])
		}
		sent <- errors.Join(err, publisher.SendText(`{"type":"ping"}`))
	}()
	r.AwaitLog(t, "cannot append to the history")
	fixture.Submatch(t, `\nsluice_history_waiting_bytes \d{5,6}\n`, string(adminListener(t, r).Get(t, "/metrics").Body)) // under 1 MB
	fixture.WantTexts(t, "delivered before the append", consumer.Barrier(), nil)
	if m, err := publisher.Next(10 * time.Millisecond); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Fatalf("during the outage the publisher got %q, %v", m.Data, err)
	}

	db.Rollback()
	fixture.WantTexts(t, "delivered", consumer.Replayed(len(events)), events)
	fixture.NoError(t, <-sent)
	publisher.Frame("pong")
	fixture.WantTexts(t, "stored", fixture.Start(t, env).Held(t), events)
}
