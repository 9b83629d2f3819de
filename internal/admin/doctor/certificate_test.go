package doctor

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/testrig/testcert"
	"github.com/sluice-relay/sluice/internal/testrig/testrelay"
)

// Covers R970.
func TestCertificateOfARealRelay(t *testing.T) {
	t.Parallel()
	cert, key := testcert.NewCA().Issue(time.Now().AddDate(0, 0, 3), "relay.test").Write(t.TempDir())
	r := testrelay.SpawnKilled(t, "SLUICE_TLS_CERT="+cert, "SLUICE_TLS_KEY="+key, "SLUICE_TLS_PORT=0", "SLUICE_SURFACES=aep")
	want(t, examine(t, r.Addr, "", Options{Admin: "http://" + r.Admin}), "certificate", Warn, "relay.test valid until")
}

// Covers R970.
func TestCertificateVerdicts(t *testing.T) {
	series := func(name string, daysLeft, days int) string {
		return fmt.Sprintf("%s{name=%q} %d\n%s{name=%[2]q} %[5]d\n",
			expiryMetric, name, time.Now().AddDate(0, 0, daysLeft).Unix(), lifetimeMetric, days*86400)
	}
	f := func(metrics string, verdict Verdict, seen string) {
		t.Helper()
		d := &doctor{metrics: readMetrics(metrics)}
		if got := d.checkCertificates(t.Context()); got.verdict != verdict || !strings.Contains(got.seen, seen) {
			t.Errorf("%q: %+v, want %v with %q", metrics, got, verdict, seen)
		}
	}
	f("", OK, "no TLS listener")
	f(series("a", 15, 90), OK, "for a valid")
	f(series("a", 15, 90)+series("b c", 13, 90), Warn, "for b c valid")
	f(series("a", 3, 6), OK, "for a valid")
	f(series("a", 1, 6), Warn, "for a valid")
	f(series("a", -1, 90)+series("b", 13, 90), Fail, "for a expired")
	f(expiryMetric+`{name="a"} 0`, Fail, "no certificate for a")
}

func TestAdviceForACertificateWithoutTheHost(t *testing.T) {
	f := func(want string, names ...string) {
		t.Helper()
		leaf := testcert.NewCA().Issue(time.Now().Add(time.Hour), names...).TLS().Leaf
		if got := adviceTLS(leaf.VerifyHostname("relay.test")); !strings.Contains(got, want) {
			t.Errorf("%q: %q, want %q", names, got, want)
		}
	}
	f("no subjectAltName")
	f("another name", "other.test")
	f("another name", "127.0.0.1")
}
