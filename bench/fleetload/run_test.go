package fleetload

import (
	"context"
	"encoding/json"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/testrig/testrelay"
)

// TestMain lets the test binary be the relay and the client processes.
func TestMain(m *testing.M) {
	switch {
	case slices.Contains(os.Args, "serve"):
		os.Exit(testrelay.Serve())
	case slices.Contains(os.Args, "client"):
		if err := Client(context.Background(), os.Stdin, os.Stdout); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
	default:
		os.Exit(m.Run())
	}
}

// quickOptions returns the options of a smoke test of these parts.
func quickOptions(t *testing.T, peers string, only ...string) Options {
	t.Helper()
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	o := Quick
	o.Relay, o.Client = self, []string{self, "client"}
	o.Peers, o.Only = peers, only
	o.Progress = io.Discard
	return o
}

// TestQuickRun uses two client processes.
func TestQuickRun(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	o := quickOptions(t, dir, "*")
	r, err := Run(t.Context(), o)
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range r.Curves {
		if !c.Form.contestant(c.Server).isRelay() {
			if !strings.Contains(c.Note, "is not installed") {
				t.Errorf("a missing peer: %+v", c)
			}
			continue
		}
		// An event reaches 3 consumers of its session, 38 of its team and, in one fleet of
		// two, 1 of everything.
		readers := int64(41)
		if c.Form == Streams {
			readers = streamViewers
		}
		if p := c.Fixed[0]; !p.complete() || p.Deliveries < 300*readers || (p.Questions.Max == 0) != (c.Form == Streams) || p.ServerCores == 0 {
			t.Errorf("%s, %s: %+v", c.Server, c.Form, p)
		}
		if p := c.Fixed[0]; p.Writes.toConsumers() == 0 || p.Needed.toConsumers() == 0 || (p.Pongs.Max > 0) != (c.Form == Deployed) {
			t.Errorf("the writes of %s, %s: %+v", c.Server, c.Form, p)
		}
		if (c.Overload != nil) != c.Form.isDeployed() {
			t.Fatalf("the overload of %s, %s: %+v", c.Server, c.Form, c.Overload)
		}
		if o := c.Overload; o != nil {
			if p := o.Step; !p.complete() || p.Rate != 1500 || p.Questions.Max == 0 || o.Highest < float64(999*readers) {
				t.Errorf("the overload of %s, %s: %+v", c.Server, c.Form, o)
			}
		}
	}
	if large := r.Large.Curves; len(large) != 2 || !large[0].Fixed[0].complete() || r.Large.Shape.consumers() != 400 || large[1].Note == "" {
		t.Errorf("the large step: %+v", r.Large)
	}
	if rows := r.Flood.Rows; len(rows) != 2 || !rows[0].Usual.complete() || rows[1].Alone == 0 || rows[1].Fault != "" {
		t.Errorf("the flood: %+v", rows)
	}

	var page strings.Builder
	if err := r.WriteMarkdown(&page); err != nil || !strings.Contains(page.String(), "| Sluice, delay=250ms | 1000 |") {
		t.Errorf("%v:\n%s", err, &page)
	}
	if !strings.Contains(page.String(), "| Sluice, delay=50ms | 1000 |") || strings.Contains(page.String(), "NaN") {
		t.Errorf("the streams:\n%s", &page)
	}
	if !strings.Contains(page.String(), "## 400 consumers") {
		t.Errorf("the large step:\n%s", &page)
	}
	if err := r.WriteFiles(dir); err != nil {
		t.Fatal(err)
	}
	var back Results
	text, _ := os.ReadFile(filepath.Join(dir, FileJSON))
	if err := json.Unmarshal(text, &back); err != nil || len(back.Curves) != len(r.Curves) {
		t.Errorf("%v, %d curves", err, len(back.Curves))
	}
	var plot struct {
		Panels []struct {
			Lines []struct{} `xml:"polyline"`
		} `xml:"g"`
	}
	text, _ = os.ReadFile(filepath.Join(dir, FileLatency))
	if err := xml.Unmarshal(text, &plot); err != nil || len(plot.Panels) != 7 || len(plot.Panels[4].Lines) != 2 {
		t.Errorf("%v: %+v", err, plot)
	}
}

func TestAnInterruptedRunKeepsItsResults(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	o := quickOptions(t, t.TempDir(), "sluice-delay-plain", "sluice-plain")
	o.During = func(part, _ string) {
		if part == "sluice-plain" {
			cancel()
		}
	}
	r, err := Run(ctx, o)
	if !errors.Is(err, context.Canceled) || r == nil || len(r.Curves) != 1 || len(r.Curves[0].Fixed) != 1 {
		t.Errorf("%v: %+v", err, r)
	}
}

func TestTheStandardRunLeavesTimeToConnectWithin20Minutes(t *testing.T) {
	o := Standard
	selected, err := o.plan()
	if got := o.planned(selected); err != nil || got < 10*time.Minute || got > 14*time.Minute {
		t.Errorf("planned: %v, %v", got, err)
	}
}

func TestTheVariantsAddLessThanSixMinutes(t *testing.T) {
	o := Standard
	o.Only = []string{variantsLabel}
	selected, err := o.plan()
	if got := o.planned(selected); err != nil || got == 0 || got > 6*time.Minute {
		t.Errorf("planned: %v, %v", got, err)
	}
}

func TestOnlySelectsParts(t *testing.T) {
	for only, want := range map[string]string{
		"sluice":   "sluice-deployed sluice-streams sluice-plain sluice-tls",
		"variants": "sluice-sse-deployed sluice-gzip-deployed sluice-deployed sluice-streams",
		"usual,variants": "sluice-delay-deployed sluice-sse-deployed sluice-gzip-deployed sluice-deployed nats-deployed centrifugo-deployed bun-delay-deployed " +
			"sluice-delay-streams sluice-streams nats-streams centrifugo-streams bun-delay-streams sluice-delay-large bun-delay-large",
		"bun*-tls,flood": "bun-delay-tls bun-tls flood",
		"deployed":       "sluice-delay-deployed sluice-sse-deployed sluice-gzip-deployed sluice-deployed nats-deployed centrifugo-deployed bun-delay-deployed bun-deflate-deployed",
		"": "sluice-delay-deployed nats-deployed centrifugo-deployed bun-delay-deployed " +
			"sluice-delay-streams nats-streams centrifugo-streams bun-delay-streams sluice-delay-large bun-delay-large",
		"streams":          "sluice-delay-streams sluice-streams nats-streams centrifugo-streams bun-delay-streams",
		"nats-plain,nats":  "nats-deployed nats-streams nats-plain nats-tls",
		"large":            "sluice-delay-large bun-delay-large",
		"sluice-delay-tls": "sluice-delay-tls",
	} {
		o := Quick
		o.Only = strings.Fields(strings.ReplaceAll(only, ",", " "))
		selected, err := o.plan()
		var got []string
		for _, s := range selected.stages {
			got = append(got, s.label())
		}
		for _, s := range selected.large {
			got = append(got, s.name+"-"+largeLabel)
		}
		if selected.flood {
			got = append(got, floodLabel)
		}
		if err != nil || strings.Join(got, " ") != want {
			t.Errorf("%s: %v, %v; want %s", only, got, err, want)
		}
	}
}
