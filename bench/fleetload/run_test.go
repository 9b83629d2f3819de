package fleetload

import (
	"context"
	"encoding/json"
	"encoding/xml"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/test/testrelay"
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

// TestQuickRun uses two client processes.
func TestQuickRun(t *testing.T) {
	t.Parallel()
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	dir, o := t.TempDir(), Quick
	o.Relay, o.Client, o.Peers, o.Progress = self, []string{self, "client"}, dir, io.Discard
	o.Only = []string{"*"}
	r, err := Run(t.Context(), o)
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range r.Curves {
		if !serverNamed(c.Server).isRelay() {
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
	text, _ = os.ReadFile(filepath.Join(dir, FilePlot))
	if err := xml.Unmarshal(text, &plot); err != nil || len(plot.Panels) != 7 || len(plot.Panels[3].Lines) != 2 {
		t.Errorf("%v: %+v", err, plot)
	}
}

func TestTheStandardRunLeavesTimeToConnectWithin20Minutes(t *testing.T) {
	o := Standard
	stages, flood, err := o.plan()
	if got := o.planned(stages, flood); err != nil || got < 10*time.Minute || got > 18*time.Minute {
		t.Errorf("planned: %v, %v", got, err)
	}
}

func TestOnlySelectsParts(t *testing.T) {
	for only, want := range map[string]string{
		"sluice":           "sluice-plain sluice-tls",
		"bun*-tls,flood":   "bun-delay-tls bun-tls flood",
		"deployed":         "sluice-delay-deployed bun-delay-deployed bun-deflate-deployed",
		"":                 "sluice-delay-deployed bun-delay-deployed bun-deflate-deployed sluice-delay-plain bun-delay-plain sluice-delay-tls bun-delay-tls sluice-delay-streams bun-delay-streams flood",
		"streams":          "sluice-delay-streams bun-delay-streams",
		"nats-plain,nats":  "nats-plain nats-tls",
		"sluice-delay-tls": "sluice-delay-tls",
	} {
		o := Quick
		o.Only = strings.Fields(strings.ReplaceAll(only, ",", " "))
		stages, flood, err := o.plan()
		var got []string
		for _, s := range stages {
			got = append(got, s.label())
		}
		if flood {
			got = append(got, floodLabel)
		}
		if err != nil || strings.Join(got, " ") != want {
			t.Errorf("%s: %v, %v; want %s", only, got, err, want)
		}
	}
}
