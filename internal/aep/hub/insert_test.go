package hub_test

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/aeptest"
)

// Covers R808, R820, R822.
func TestDeletedSessionIsInNoReplay(t *testing.T) {
	r := aeptest.NewQueryRig(t)
	var log bytes.Buffer
	r.Config.Log = slog.New(slog.NewTextHandler(&log, nil))
	r.Publish("a0 b0 a1 b1")
	r.Get("/sessions", `"session":"b"`)

	r.Delete("session=b").WantResponse(" 200 ", `{"fleet":"default","found":true,"other_fleets":[],"history":"none"}`)
	aeptest.WantInOrder(t, log.String(), "session deleted", "grant=", "fleet=default session=b client=")
	if list := r.Get("/sessions"); strings.Contains(list, `"session":"b"`) {
		t.Errorf("still listed: %s", list)
	}
	r.Get("/sessions/events?session=b", `"events":[]`)
	r.Delete("session=b").WantResponse(" 200 ", `"found":false`)
	r.Publish("b2")
	r.Reconnect("", "a:0:0").WantOutline("from the live window", "a1 b2")
	r.Reconnect("", "b:0:1").WantOutline("from the buffers", "a0 a1 b2")
}
