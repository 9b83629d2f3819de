package relay_test

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/history/historystore"
	"github.com/sluice-relay/sluice/internal/lib/sqldb"
	"github.com/sluice-relay/sluice/internal/test/relaytest"
)

// Covers R803 and R807.
func TestR807SocketIsHeldBackWhileTheDatabaseIsLocked(t *testing.T) {
	t.Parallel()
	env := historyEnv(t)
	env["SLUICE_ADMIN"] = "127.0.0.1:0"
	r := runRelay(t, testConfig(t, env))
	publisher, consumer := r.socket(t, ""), r.socket(t, "")
	consumer.subscribe(`{"type":"subscribe","id":"a"}`)
	db, err := sqldb.Open(sqldb.Source(filepath.Join(env["SLUICE_DATA"], historystore.FileName), patience))
	noError(t, err)
	defer db.Close()
	noError(t, db.Begin())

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
	r.awaitLog(t, "cannot append to the history")
	submatch(t, `\nsluice_history_waiting_bytes \d{5,6}\n`, string(r.adminListener(t).get(t, "/metrics").Body)) // under 1 MB
	wantTexts(t, "delivered before the append", consumer.barrier(), nil)
	if m, err := publisher.Next(10 * time.Millisecond); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Fatalf("during the outage the publisher got %q, %v", m.Data, err)
	}

	db.Rollback()
	wantTexts(t, "delivered", consumer.replayed(len(events)), events)
	noError(t, <-sent)
	publisher.frame("pong")
	wantTexts(t, "stored", startRelay(t, env).held(t), events)
}
