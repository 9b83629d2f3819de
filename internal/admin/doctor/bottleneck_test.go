package doctor

import (
	"strings"
	"testing"
)

const (
	quickCommit = commitMetric + `{store="history"} 0.02` + "\n"
	heldFleet   = heldMetric + `{fleet="a",for="events"} 5` + "\n"
	someWait    = commitWaitMetric + " 0.0102\n"
	inCluster   = "sluice_cluster_nodes 2\n"
)

func limitedBy(resource, value string) string {
	return bottleneckMetric + `{resource="` + resource + `"} ` + value + "\n"
}

// Covers R1806.
func TestCommitsNamesTheWaitAndTheBottleneck(t *testing.T) {
	f := func(metrics, ending string) {
		t.Helper()
		d := &doctor{metrics: readMetrics(quickCommit + metrics)}
		if got := d.checkCommits(t.Context()); got.verdict != OK || !strings.HasSuffix(got.seen, ending) {
			t.Errorf("%q: %+v", metrics, got)
		}
	}
	f("", "in the history store") // an older relay
	f(someWait+limitedBy("cpu", "0")+limitedBy("disk", "0"), "waits 10.2ms for the disk, and nothing limits the rate")
	f(someWait+limitedBy("cpu", "0")+limitedBy("disk", "1"), "for the disk, and the disk limits the rate")
	f(someWait+inCluster+limitedBy("cpu", "1")+limitedBy("nats", "0"), "for NATS, and the CPU limits the rate")
	f(someWait+inCluster+limitedBy("cpu", "0")+limitedBy("nats", "1"), "for NATS, and NATS limits the rate")
}

// Covers R1806.
func TestTheAdviceForAHeldFleetFollowsTheBottleneck(t *testing.T) {
	f := func(metrics, advice string) {
		t.Helper()
		d := &doctor{metrics: readMetrics(metrics)}
		if got := d.checkFleets(t.Context()); got.verdict != Warn || !strings.Contains(got.advice, advice) {
			t.Errorf("%q: %+v", metrics, got)
		}
	}
	f(heldFleet, "if loops or commits warns too")
	f(heldFleet+limitedBy("cpu", "1"), "more cores")
	f(heldFleet+limitedBy("disk", "1"), "faster disk")
	f(heldFleet+limitedBy("nats", "1"), "NATS servers")
	f(heldMetric+`{fleet="a",for="filters"} 5`+"\n"+limitedBy("disk", "1"), "smaller filters")
}
