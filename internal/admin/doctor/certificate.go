package doctor

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

const (
	// expiryNotice and a quarter of the lifetime are both later than ACME renews.
	expiryNotice = 14 * 24 * time.Hour

	certificateMetrics = "sluice_tls_certificate_"
	expiryMetric       = certificateMetrics + "expiry_timestamp_seconds"
	lifetimeMetric     = certificateMetrics + "lifetime_seconds"

	adviceRenew = "renew the certificate now, and check why automatic renewal failed"
)

// judgeExpiry says whether a certificate is overdue for renewal (R970). what
// describes it.
func judgeExpiry(what string, end time.Time, lifetime time.Duration) finding {
	when := end.UTC().Format("2006-01-02 15:04 MST")
	switch left := time.Until(end); {
	case left <= 0:
		return fail(what+" expired at "+when, adviceRenew)
	case left < min(expiryNotice, lifetime/4):
		return warn(fmt.Sprintf("%s valid until %s: %.1f days", what, when, left.Hours()/24), adviceRenew)
	}
	return ok("%s valid until %s", what, when)
}

// checkCertificates reports the worst of the relay's own certificates. Unlike
// checkTLS, it sees them through the plain listener too, and for every name.
func (d *doctor) checkCertificates(context.Context) finding {
	if d.metrics == nil {
		return skip(needsMetrics)
	}
	var worst finding
	rank := func(f finding) int { return slices.Index([]Verdict{OK, Warn, Fail}, f.verdict) }
	for _, series := range slices.Sorted(maps.Keys(d.metrics)) {
		labels, isExpiry := strings.CutPrefix(series, expiryMetric)
		if !isExpiry {
			continue
		}
		name := quote(strings.TrimSuffix(strings.TrimPrefix(labels, `{name="`), `"}`))
		f := fail("there is no certificate for "+name+" yet", `the relay's log says why, after "cannot obtain a certificate"`)
		if end := d.metrics[series]; end != 0 {
			f = judgeExpiry("certificate for "+name, time.Unix(int64(end), 0), time.Duration(d.metrics[lifetimeMetric+labels])*time.Second)
		}
		if rank(f) > rank(worst) {
			worst = f
		}
	}
	return cmp.Or(worst, ok("none of its own: the relay has no TLS listener"))
}
