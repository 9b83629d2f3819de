package doctor

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/sluice-relay/sluice/internal/admin"
	"github.com/sluice-relay/sluice/internal/client"
)

const (
	fewDescriptors = 4096
	// nearLimit is the fraction of a limit that triggers a warning.
	nearLimit = 0.8
)

// ErrAdmin marks an invalid admin address.
var ErrAdmin = errors.New("bad address of the admin listener")

// ParseAdmin returns the admin listener's base URL, given an http or https URL,
// or host:port as in SLUICE_ADMIN. The error is ErrAdmin.
func ParseAdmin(address string) (string, error) {
	full := address
	if !strings.Contains(address, "://") {
		_, port, err := net.SplitHostPort(address)
		if _, bad := strconv.ParseUint(port, 10, 16); err != nil || bad != nil {
			return "", fmt.Errorf("%w: %q is not host:port, a URL or off", ErrAdmin, address)
		}
		full = "http://" + address
	}
	u, err := url.Parse(full)
	switch {
	case err != nil:
		return "", fmt.Errorf("%w: %q is not a URL", ErrAdmin, address)
	case u.Scheme != "http" && u.Scheme != "https":
		return "", fmt.Errorf("%w: %q is not http or https", ErrAdmin, u.Scheme)
	case u.Hostname() == "":
		return "", fmt.Errorf("%w: %q has no host", ErrAdmin, address)
	case u.User != nil || u.RawQuery != "" || u.Fragment != "":
		return "", fmt.Errorf("%w: %q has more than a host and a path", ErrAdmin, u.Redacted())
	}
	return strings.TrimRight(full, "/"), nil
}

// checkAdmin looks at the admin listener: readiness, descriptors, connections.
func (d *doctor) checkAdmin(ctx context.Context) finding {
	switch {
	case d.Admin == "" && d.AdminGiven:
		return skip("the admin listener was turned off, by --admin off")
	case d.Admin == "" && d.Relay.Local():
		return skip("the admin listener was turned off, by SLUICE_ADMIN")
	case d.Admin == "":
		return skip("the relay is not local: pass --admin to check its admin listener")
	}
	base := strings.TrimRight(d.Admin, "/")
	ready, err := d.askAdmin(ctx, base+"/readyz")
	switch {
	case err != nil && d.AdminGiven:
		return warn(fmt.Sprintf("no admin listener at %s: %s", quote(base), err),
			"pass the address in SLUICE_ADMIN as --admin, or --admin off")
	case err != nil:
		return skip("no admin listener at %s: %s", quote(base), err)
	}
	boot := ready.header.Get(admin.BootHeader)
	if boot == "" || d.boot == "" || boot == d.boot {
		return d.judgeAdmin(ctx, base, ready)
	}
	seen := fmt.Sprintf("the admin listener at %s belongs to another relay: its boot id is %s, not %s", quote(base), quote(boot), quote(d.boot))
	const advice = "give each relay its own SLUICE_ADMIN, and pass that as --admin; if the relay has just restarted, run doctor again"
	if !d.AdminGiven {
		return warn(seen, advice) // without metrics, the checks that need them are skipped
	}
	f := d.judgeAdmin(ctx, base, ready)
	f.seen = seen + "; " + f.seen
	if f.verdict == OK {
		return warn(f.seen, advice)
	}
	return f
}

// judgeAdmin judges the response to /readyz, and loads the metrics.
func (d *doctor) judgeAdmin(ctx context.Context, base string, ready *answer) finding {
	switch {
	case ready.status == http.StatusServiceUnavailable:
		// Its metrics may tell the other checks why.
		_ = d.loadMetrics(ctx, base)
		return fail("not ready: "+quote(strings.TrimSpace(string(ready.body))), adviceUnready)
	case ready.status != http.StatusOK:
		return warn(base+"/readyz: "+ready.summary(), "something else listens there: pass the address in SLUICE_ADMIN as --admin")
	}
	return d.loadMetrics(ctx, base)
}

// loadMetrics reads the metrics for all checks, and judges the relay's capacity.
func (d *doctor) loadMetrics(ctx context.Context, base string) finding {
	a, err := d.askAdmin(ctx, base+"/metrics")
	d.loopSilent = err == nil && strings.HasPrefix(string(a.body), "no snapshot")
	if err != nil || a.status != http.StatusOK {
		return warn("ready, but its metrics cannot be read", "see the log of the relay")
	}
	m := readMetrics(string(a.body))
	if _, sluice := m["sluice_ready"]; !sluice {
		return warn("the server at "+quote(base)+" is not a relay", "pass the address in SLUICE_ADMIN as --admin")
	}
	d.metrics = m
	return judgeMetrics(m)
}

const adviceDescriptors = "raise LimitNOFILE of the unit, or --ulimit nofile of the container (docs/reference/operations.md, The kernel)"

const adviceFleets = "raise max_fleets in the access file, which needs no restart"

// judgeMetrics checks whether the relay has spare capacity.
func judgeMetrics(m map[string]float64) finding {
	fds, limit := m["sluice_descriptors_open"], m["sluice_descriptors_limit"]
	if limit == 0 {
		fds, limit = m["process_open_fds"], m["process_max_fds"]
	}
	conns, most := m["sluice_connections"], m["sluice_connections_limit"]
	seen := fmt.Sprintf("ready, %.0f of %.0f descriptors, %.0f of %.0f connections", fds, limit, conns, most)
	fleets, maxFleets := m["sluice_fleets"], m["sluice_fleets_limit"]
	withFleets := fmt.Sprintf("%s, %.0f of %.0f fleets", seen, fleets, maxFleets)
	switch refused := m["sluice_fleets_refused_total"]; {
	case refused > 0 && fleets >= maxFleets:
		return fail(fmt.Sprintf("%s; requests of further fleets refused: %.0f", withFleets, refused), adviceFleets)
	case limit > 0 && fds > nearLimit*limit:
		return warn(seen, "descriptors are running out: "+adviceDescriptors)
	case most > 0 && conns > nearLimit*most:
		return warn(seen, "connections near their limit: raise SLUICE_MAX_CONNS or the descriptors: "+adviceDescriptors)
	case m["sluice_loop_panics"] > 0:
		return warn(fmt.Sprintf("%s; %.0f panics were contained", seen, m["sluice_loop_panics"]), "that is a bug: please report it, with the log")
	case fleets > nearLimit*maxFleets:
		return warn(withFleets, "fleets near their limit: "+adviceFleets)
	case limit > 0 && limit < fewDescriptors:
		return warn(seen, "the limit allows few consumers: "+adviceDescriptors)
	}
	return ok("%s", seen)
}

// askAdmin sends a request to the admin listener, without the relay's token.
func (d *doctor) askAdmin(ctx context.Context, address string) (*answer, error) {
	ctx, cancel := context.WithTimeout(ctx, d.Timeout)
	defer cancel()
	response, err := getAdmin(ctx, address, "", d.Relay.Roots)
	if err != nil {
		return nil, err
	}
	return readAnswer(response)
}

// getAdmin sends a GET, with token unless that is empty. It uses no proxy and
// follows no redirect.
func getAdmin(ctx context.Context, address, token string, roots *x509.CertPool) (*http.Response, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
	if err != nil {
		return nil, reason(err)
	}
	if token != "" {
		request.Header.Set("Authorization", "Bearer "+token)
	}
	transport := &http.Transport{DisableKeepAlives: true, TLSClientConfig: &tls.Config{RootCAs: roots}}
	response, err := client.Observe(transport).RoundTrip(request)
	if err != nil {
		transport.CloseIdleConnections() // also ends a stalled handshake
		return nil, reason(err)
	}
	return response, nil
}

// labelledMetrics are the prefixes of the labelled series that checks use.
var labelledMetrics = []string{certificateMetrics, reloadMetric, keysMetric, busyMetric, commitMetric, heldMetric, lagMetric, bottleneckMetric, exportResponses, keptMetric}

// readMetrics returns the unlabelled samples, those of labelledMetrics with
// their labels, and the sum of the panic counters.
func readMetrics(text string) map[string]float64 {
	m := map[string]float64{}
	for line := range strings.Lines(text) {
		line = strings.TrimSpace(line)
		space := strings.LastIndexByte(line, ' ') // a label may contain one too
		if space < 0 || line[0] == '#' {
			continue
		}
		name, value := line[:space], line[space+1:]
		number, err := strconv.ParseFloat(value, 64)
		if err != nil {
			continue
		}
		if strings.HasPrefix(name, "sluice_loop_panics_total{") {
			m["sluice_loop_panics"] += number
		} else if !strings.Contains(name, "{") || slices.ContainsFunc(labelledMetrics, func(prefix string) bool { return strings.HasPrefix(name, prefix) }) {
			m[name] = number
		}
	}
	return m
}
