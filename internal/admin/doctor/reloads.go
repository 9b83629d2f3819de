package doctor

import (
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/sluice-relay/sluice/internal/admin"
	"github.com/sluice-relay/sluice/internal/client/render"
)

const (
	reloadMetric      = "sluice_reload_failing"
	keysMetric        = "sluice_issuer_keys"
	keysFailingMetric = keysMetric + "_failing"
)

// reloadedFiles names the kinds of reloadMetric for people.
var reloadedFiles = map[string]string{"tokens": "the token file", "grants": "the access file", "certificate": "the certificate"}

// checkSettings says whether the service would start again (R1512).
func (d *doctor) checkSettings() finding {
	switch warnings, err := d.Settings(); {
	case err != nil:
		return fail(render.Escape(strings.Join(append([]string{err.Error()}, warnings...), "; ")), "correct that before a restart")
	case len(warnings) > 0:
		return warn(render.Escape(strings.Join(warnings, "; ")), `correct that, and run "sluice serve --service --check"`)
	}
	return ok("the service's settings and files are valid")
}

// checkReloads reports every file and key set that the relay cannot reload (R1513).
func (d *doctor) checkReloads(ctx context.Context) finding {
	failing, known := d.askReloads(ctx)
	switch {
	case known:
	case d.metrics == nil:
		return skip("needs a token that may operate the whole relay, or the admin listener")
	default:
		failing = reloadsIn(d.metrics)
	}
	if len(failing) == 0 {
		return ok("no file or key set fails to load")
	}
	f := warn("", "the previous keys stay in use: check the issuer's keys in the access file, and that the relay can reach them")
	var seen []string
	for _, r := range failing {
		what := cmp.Or(reloadedFiles[r.Kind], r.Kind)
		if r.Kind == admin.KindKeys {
			what = "the keys of " + r.Issuer
		}
		seen = append(seen, render.Escape("cannot load "+what+": "+cmp.Or(r.Error, "the relay's log says why")))
		switch {
		case r.Kind != admin.KindKeys:
			f = fail("", "correct that now: the change is not in force, and a restart may fail")
		case r.Keys == 0 && f.verdict != Fail:
			f = fail("", "the issuer's tokens are refused: check its keys in the access file, and that the relay can reach them")
		}
	}
	f.seen = strings.Join(seen, "; ")
	return f
}

// askReloads asks the relay itself, which also gives the causes (R1514).
func (d *doctor) askReloads(ctx context.Context) (failing []admin.FailedReload, known bool) {
	var list admin.Reloads
	if !d.askAsOperator(ctx, admin.ReloadsQuery, &list) {
		return nil, false
	}
	return list.Failing, list.Failing != nil
}

// askAsOperator decodes what /readyz tells an operator, and reports whether the relay gave that.
func (d *doctor) askAsOperator(ctx context.Context, query string, answer any) bool {
	if d.Relay.Token == "" {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, d.Timeout)
	defer cancel()
	request, err := d.Relay.Request(ctx, http.MethodGet, "/readyz", nil, nil)
	if err != nil {
		return false
	}
	request.URL.RawQuery = query
	a, err := d.do(request)
	return err == nil && a.status == http.StatusOK && json.Unmarshal(a.body, answer) == nil
}

// reloadsIn returns the failures that the metrics show.
func reloadsIn(metrics map[string]float64) (failing []admin.FailedReload) {
	for _, series := range slices.Sorted(maps.Keys(metrics)) {
		name, labels, _ := strings.Cut(series, "{")
		_, value, _ := strings.Cut(strings.TrimSuffix(labels, `"}`), `="`)
		switch {
		case metrics[series] == 0:
		case name == reloadMetric:
			failing = append(failing, admin.FailedReload{Kind: value})
		case name == keysFailingMetric:
			failing = append(failing, admin.FailedReload{Kind: admin.KindKeys, Issuer: value, Keys: int(metrics[keysMetric+"{"+labels])})
		}
	}
	return failing
}
