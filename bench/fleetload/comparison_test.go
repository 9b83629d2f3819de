package fleetload

import (
	"encoding/xml"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

func TestTheReportLeadsWithNATSAndCentrifugo(t *testing.T) {
	r := Results{Shape: shapeOf(StandardConsumers), Streams: streamsOf(StandardConsumers), Step: 2 * time.Second}
	add := func(f Form, contestant string, highest ...float64) {
		for i, rate := range highest {
			c := &Curve{Server: contestant, Form: f, Round: i + 1}
			if rate > 0 {
				c.add(Point{Rate: rate, Deliveries: int64(rate) * 2 * 10})
			}
			c.add(Point{Rate: rate + 1, Missing: 1})
			c.withinReach([]float64{commonRate})
			r.Curves = append(r.Curves, c)
		}
	}
	add(Deployed, bunDelay, 4000, 4000, 4000)
	add(Deployed, sluiceDelay, 4000, 6000, 5000)
	add(Deployed, natsName, 200, 200, 100)
	r.Curves[len(r.Curves)-1].Unfinished = true
	add(Deployed, centrifugoName, 0, 0, 0)
	add(Streams, sluiceDelay, 20_000)
	add(Streams, natsName, 25_000)
	add(Streams, centrifugoName, 8000)
	add(Streams, sluiceNoDelay, 10_000)
	r.Comparison = r.standings()

	var page strings.Builder
	if err := r.WriteMarkdown(&page); err != nil {
		t.Fatal(err)
	}
	rest := page.String()
	for _, want := range []string{ // in this order
		"| Teams | Sluice | on disk, synced | 5000 (4000 to 6000) | 50000 (40000 to 60000) |  |  | 3 |",
		"| Teams | NATS JetStream | on disk, not synced | 200 (200 to 200) | 2000 (2000 to 2000) | 25.00x (20.00x to 30.00x) |  | 2 |",
		"| Teams | Centrifugo | in memory | 0 (0 to 0) | 0 (0 to 0) |  |  | 3 |",
		"| Teams | Bun, as a bound | none | 4000 (4000 to 4000) |",
		"| Streams | Sluice | on disk, synced | 20000 | 200000 |  | 0.50x | 1 |",
		"| Streams | Sluice, no delay | on disk, synced | 10000 | 100000 | 2.00x |  | 1 |",
		"| Streams | NATS JetStream | on disk, not synced | 25000 | 250000 | 0.80x | 0.40x | 1 |",
		"## Goals",
		"| Streams | highest events/s | NATS or Centrifugo | 20000 | 25000 | 0.80x | at least 2.00x | 0 of 1 rounds |",
		"| NATS JetStream | 1000 | | | | | | | 0 of 3; not tried in 3,",
	} {
		var found bool
		_, rest, found = strings.Cut(rest, want)
		if !found {
			t.Fatalf("want %q:\n%s", want, &page)
		}
	}

	dir := t.TempDir()
	if err := r.WriteFiles(dir); err != nil {
		t.Fatal(err)
	}
	var plot struct {
		Texts  []string   `xml:"text"`
		Ranges []struct{} `xml:"path"`
	}
	text, _ := os.ReadFile(filepath.Join(dir, FilePlot))
	err := xml.Unmarshal(text, &plot)
	if err != nil || len(plot.Ranges) != 1 || !slices.Contains(plot.Texts, "250,000 deliveries/s") || strings.Contains(string(text), "%!") {
		t.Errorf("%v:\n%s", err, text)
	}
}

func TestAFixedRateBeyondTheSearchIsNotTried(t *testing.T) {
	s := stage{contestant: Deployed.contestant(natsName), form: Deployed}
	likely, doubtful := s.fixedRates()
	if !slices.Equal(likely, []float64{quietRate}) || !slices.Equal(doubtful, []float64{commonRate}) {
		t.Errorf("likely %v, doubtful %v", likely, doubtful)
	}
	for failed, tried := range map[float64]int{0: 1, 300: 0, commonRate: 0, commonRate + 1: 1} {
		c := Curve{Failed: failed}
		if got := c.withinReach(doubtful); len(got) != tried || len(c.Beyond) != 1-tried {
			t.Errorf("after failing at %v: tries %v, and not %v", failed, got, c.Beyond)
		}
	}
}
