package otlpintake

import (
	"log/slog"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/codec/otlp"
	"github.com/sluice-relay/sluice/engine/session"
	"github.com/sluice-relay/sluice/engine/stream"
	"github.com/sluice-relay/sluice/internal/aep/hub"
	"github.com/sluice-relay/sluice/internal/auth"
	"github.com/sluice-relay/sluice/internal/lib/memory"
)

// R2799, R3020
func TestExportersOfAThousandFleetsShareOneBudget(t *testing.T) {
	events := stream.NewLog(16, 1<<20)
	var log strings.Builder
	h := hub.New(&hub.Config{
		Auth: auth.New(), Log: slog.New(slog.NewTextHandler(&log, nil)), Events: events,
		Buffers: session.New(session.Config{}, events), Memory: memory.NewPlan(256<<20, 0),
	})
	in := New(h, nil)
	export := func(fleet string, grant int) {
		g := &auth.Grant{Fleet: h.StoredFleet(fleet).Name, Name: strconv.Itoa(grant)}
		in.uses.add(nil, g, time.Unix(int64(grant), 0), otlp.Metrics, otlp.Result{})
	}
	export("modest", 0)
	for fleet := range 1000 {
		for grant := 1; grant <= 40; grant++ {
			export(strconv.Itoa(fleet), grant)
		}
	}
	h.FitMemory(false)
	list := in.Unused()
	if bytes := int64(len(list)) * useBytes; bytes > h.Memory.Budget || !strings.Contains(log.String(), "table=exporters") {
		t.Errorf("%d bytes are left, with the log:\n%s", bytes, &log)
	}
	fleetsOf := map[string]int{}
	for _, u := range list {
		fleetsOf[u.Grant]++
	}
	if fleetsOf["0"] != 1 || fleetsOf["1"] != 0 || fleetsOf["40"] != 1000 {
		t.Errorf("each grant is listed for so many fleets: %v", fleetsOf)
	}
}
