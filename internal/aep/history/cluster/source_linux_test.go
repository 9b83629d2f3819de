package cluster

import (
	"errors"
	"testing"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/testrig/natstest"
)

// Covers R850.
func TestExportReadsAStreamAndCreatesNone(t *testing.T) {
	cfg := testConfig(natstest.Start(t, 1))
	r := openRig(t, cfg)
	for _, record := range []history.Record{
		{Session: "a"}, {Session: "b"}, {Session: "c", Kind: history.KindTransient}, {Session: "a", Kind: history.KindDelete}, {Session: "d"},
	} {
		id := record.Session + string(rune('0'+record.Kind))
		if _, err := r.Append(t.Context(), id, []history.Group{history.Pack([]history.Record{record})}); err != nil {
			t.Fatal(err)
		}
	}
	source, err := OpenSource(t.Context(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	defer source.Close()
	var got string
	_, err = history.Export(t.Context(), source, history.Selection{}, func(r *history.Record) error {
		got += r.Session
		return nil
	}, func(why history.Gap, _ uint64) { got += string(why) })
	if got != "bd" || err != nil {
		t.Errorf("exported %q, %v", got, err)
	}
	cfg.Name = "typo"
	if _, err := OpenSource(t.Context(), cfg); !errors.Is(err, jetstream.ErrStreamNotFound) {
		t.Errorf("another name: %v", err)
	}
}
