package doctor

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/sluice-relay/sluice/internal/admin"
	"github.com/sluice-relay/sluice/internal/auth"
	"github.com/sluice-relay/sluice/internal/client"
)

// Verdict is the outcome of a check.
type Verdict string

// Verdicts. Skip means that the check did not run.
const (
	OK   Verdict = "ok"
	Warn Verdict = "warn"
	Fail Verdict = "fail"
	Skip Verdict = "skip"
)

const (
	// DefaultTimeout applies to each check.
	DefaultTimeout = 5 * time.Second

	// DefaultAdmin is where a relay's admin listener is by default.
	DefaultAdmin = "http://127.0.0.1:8788"

	// heartbeatInterval comes from the contract (R274, R330). heartbeatSlack is
	// extra time for a busy relay.
	heartbeatInterval = 25 * time.Second
	heartbeatSlack    = 5 * time.Second

	// slowAnswer is the delay at which a stream's first block or an event counts
	// as late. A relay sends the first block at once (R271) and events within
	// milliseconds.
	slowAnswer = time.Second

	// maxBody bounds what is read of an answer (DOCTOR-2). The longest are the
	// metrics of a relay with many fleets.
	maxBody = 4 << 20
)

// Finding is what a check found.
type Finding struct {
	Check   string  `json:"check"`
	Verdict Verdict `json:"verdict"`
	Seen    string  `json:"seen"`
	// Advice says what to do, "" if nothing.
	Advice string `json:"advice,omitempty"`
	Millis int64  `json:"ms"` // how long the check took
}

// Report holds the findings of one Run.
type Report struct {
	Relay    string    `json:"relay"`
	Findings []Finding `json:"findings"`
	Warnings int       `json:"warnings"`
	Failures int       `json:"failures"`
}

// Options says what is checked.
type Options struct {
	Relay *client.Relay
	// Timeout applies to each check; DefaultTimeout if not positive.
	Timeout time.Duration
	// Quick leaves out the heartbeat, which takes half a minute.
	Quick bool
	// Publish allows a test event in a session of its own.
	Publish bool
	// AEPWSPath is the path of the aepws surface; DefaultAEPWSPath if empty.
	AEPWSPath string
	// Admin is the admin listener's base URL; "" skips its checks.
	Admin string
	// AdminGiven reports whether the user set Admin explicitly.
	AdminGiven bool
	// Settings checks the settings of the relay's next start, unless nil.
	Settings func() (warnings []string, err error)
	// Each is called with each finding when it is made, unless nil.
	Each func(Finding)
	// Waiting is called before the wait for a heartbeat, unless nil.
	Waiting func(interval time.Duration)

	// heartbeatInterval, heartbeatSlack and slowAnswer unless a test sets them.
	heartbeat, slack, slow time.Duration
}

// doctor is the state of one Run. Checks leave results in its fields for later
// checks.
type doctor struct {
	Options
	http *http.Client // follows no redirect (DOCTOR-3)
	room *room        // its transport

	report Report
	dead   string // why the remaining checks are skipped

	healthy      bool // the health check passed
	stopping     bool // the relay announced its shutdown
	wantsToken   bool // an AEP route answered 401 to an outsider
	noAEP        bool // every AEP route answered 404
	noObserve    bool // the token may not read events
	otherSurface bool // another surface answered

	metrics    map[string]float64 // of the admin listener, nil if they were not read
	loopSilent bool               // a loop did not answer for the metrics

	date                   http.Header     // response headers, for the clock check
	sent                   time.Time       // when that request was sent
	got                    time.Time       // and answered
	open                   bool            // the relay asks for no token
	boot                   string          // of the discovery document
	stream                 *stream         // for the heartbeat
	socket                 *socket         // for the heartbeat
	keptStream, keptSocket *keptConnection // the same two
	close                  []func()        // cleanups to run at the end
}

// finding is a verdict with its texts, before the runner adds the rest.
type finding struct {
	verdict Verdict
	seen    string
	advice  string
}

func ok(format string, args ...any) finding { return finding{OK, fmt.Sprintf(format, args...), ""} }

func skip(format string, args ...any) finding { return finding{Skip, fmt.Sprintf(format, args...), ""} }

func warn(seen, advice string) finding { return finding{Warn, seen, advice} }

func fail(seen, advice string) finding { return finding{Fail, seen, advice} }

// Run runs all checks. It returns ctx.Err() if ctx ends first.
func Run(ctx context.Context, o Options) (Report, error) {
	if o.Timeout <= 0 {
		o.Timeout = DefaultTimeout
	}
	if o.heartbeat <= 0 {
		o.heartbeat, o.slack = heartbeatInterval, heartbeatSlack
	}
	if o.slow <= 0 {
		o.slow = slowAnswer
	}
	d := &doctor{Options: o, http: o.Relay.WithoutRedirects().HTTP, report: Report{Relay: o.Relay.String()}}
	d.room = &room{base: d.http.Transport}
	d.http.Transport = d.room
	defer d.end()
	if o.Settings != nil {
		if err := d.run(ctx, "settings", func(context.Context) finding { return d.checkSettings() }); err != nil {
			return d.report, err
		}
	}
	for _, c := range []struct {
		name  string
		check func(context.Context) finding
	}{
		{"address", d.checkAddress},
		{"tls", d.checkTLS},
		{"health", d.checkHealth},
		{"ready", d.checkReady},
		{"aep", d.checkOutsiderAEP},
		{"aepws", d.checkOutsiderAEPWS},
		{"sync", d.checkOutsiderSync},
		{"firehose", d.checkOutsiderFirehose},
		{"token", d.ifAEP(d.checkToken)},
		{"discovery", d.ifAEP(d.checkDiscovery)},
		{"clock", d.checkClock},
		{"keep-alive", d.checkKeepAlive},
		{"origin", d.ifObserver(d.checkOrigin)},
		{"stream", d.ifObserver(d.checkStream)},
		{"compression", d.ifObserver(d.checkCompression)},
		{"websocket", d.ifAEP(d.checkSocket)},
		{"publish", d.ifAEP(d.checkPublish)},
		{"admin", d.checkAdmin},
		{"readers", d.checkReaders},
		{"catch-up", d.ifAEP(d.ifRecent(d.checkCatchUp))},
		{"fleets", d.ifAEP(d.ifRecent(d.checkFleets))},
		{"loops", d.checkLoops},
		{"commits", d.ifRecent(d.checkCommits)},
		{"checkpoint", d.ifAEP(d.ifRecent(d.checkCheckpoint))},
		{"memory", d.ifRecent(d.checkMemory)},
		{"backlog", d.checkBacklog},
		{"drain", d.checkDrain},
		{"certificate", d.checkCertificates},
		{"reloads", d.checkReloads},
		{"storage", d.checkStorage},
		{"history", d.ifAEP(d.checkHistory)},
		{"summaries", d.ifAEP(d.ifRecent(d.checkSummaries))},
		{"questions", d.ifAEP(d.checkQuestions)},
		{"evictions", d.ifAEP(d.checkEvictions)},
		{"events", d.ifAEP(d.checkEvents)},
		{"otlp", d.ifAEP(d.checkExports)},
		{"heartbeat", d.ifAEP(d.checkHeartbeat)},
	} {
		if err := d.run(ctx, c.name, c.check); err != nil {
			return d.report, err
		}
	}
	return d.report, nil
}

// adminChecks need only the admin listener, and no token. They run even if the relay's own
// port refuses us: an overloaded relay does that, and its container has no token (R2828).
var adminChecks = []string{
	"admin", "readers", "catch-up", "fleets", "loops", "commits", "checkpoint", "memory", "summaries",
	"backlog", "drain", "certificate", "storage", "history", "evictions", "events",
}

// run makes one check and reports it.
func (d *doctor) run(ctx context.Context, name string, check func(context.Context) finding) error {
	begin := time.Now()
	f := skip("%s", d.dead)
	throughAdmin := d.Admin != "" && slices.Contains(adminChecks, name)
	if d.dead == "" || throughAdmin {
		f = check(ctx)
		if f.verdict == Fail && d.healthy && d.dead == "" && d.stopped(ctx) {
			f.advice, d.dead = adviceStopped, "the relay has stopped"
		}
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	switch f.verdict {
	case Fail:
		d.report.Failures++
	case Warn:
		d.report.Warnings++
	}
	result := Finding{name, f.verdict, f.seen, f.advice, time.Since(begin).Milliseconds()}
	d.report.Findings = append(d.report.Findings, result)
	if d.Each != nil {
		d.Each(result)
	}
	return nil
}

func (d *doctor) end() {
	for _, f := range d.close {
		f()
	}
	d.http.CloseIdleConnections()
}

// answer is a fully read HTTP response.
type answer struct {
	status int
	header http.Header
	body   []byte
	full   *http.Response
}

// ask sends one request, with token unless that is empty, and reads the
// response.
func (d *doctor) ask(ctx context.Context, method, path, token string, header http.Header) (*answer, error) {
	ctx, cancel := context.WithTimeout(ctx, d.Timeout)
	defer cancel()
	var query url.Values
	if path == "/connections" { // no check reads the list (R1857)
		query = url.Values{"limit": {"0"}}
	}
	request, err := d.Relay.Request(ctx, method, path, query, nil)
	if err != nil {
		return nil, err
	}
	request.Header.Del("Authorization")
	if token != "" {
		request.Header.Set("Authorization", "Bearer "+token)
	}
	maps.Copy(request.Header, header)
	return d.do(request)
}

func (d *doctor) do(request *http.Request) (*answer, error) {
	response, err := d.http.Do(request)
	if err != nil {
		return nil, reason(err)
	}
	return readAnswer(response)
}

// readAnswer reads a response, up to maxBody.
func readAnswer(response *http.Response) (*answer, error) {
	defer func() { _ = response.Body.Close() }()
	body, err := io.ReadAll(io.LimitReader(response.Body, maxBody))
	if err != nil {
		return nil, reason(err)
	}
	return &answer{response.StatusCode, response.Header, body, response}, nil
}

// summary describes a response in a few words.
func (a *answer) summary() string {
	text := fmt.Sprintf("%d %s", a.status, http.StatusText(a.status))
	if to := a.header.Get("Location"); to != "" {
		return text + " to " + quote(to)
	}
	if body := strings.TrimSpace(string(a.body)); body != "" {
		return text + ": " + quote(body)
	}
	return text
}

// quote makes external text safe for a finding.
func quote(text string) string {
	text, _, cut := strings.Cut(text, "\n")
	if cut {
		text += "..."
	}
	return client.Clean(text)
}

// reason strips the request from a net/http error and simplifies timeouts.
func reason(err error) error {
	var timeout interface{ Timeout() bool }
	if errors.Is(err, context.DeadlineExceeded) || (errors.As(err, &timeout) && timeout.Timeout()) {
		return errTimeout
	}
	if refusal, is := errors.AsType[*client.Refusal](err); is {
		return refusal // already safe for a terminal
	}
	return errors.New(quote(client.WithoutURL(err).Error()))
}

// errTimeout replaces every kind of timeout error.
var errTimeout = errors.New("no answer in time")

// isRelayBusy reports whether a is a 503 from the relay itself (R3042). The relay lets web
// pages read its Retry-After, which a proxy's error page does not.
func (a *answer) isRelayBusy() bool {
	exposed := strings.Join(a.header.Values("Access-Control-Expose-Headers"), ",")
	return a.status == http.StatusServiceUnavailable && a.header.Get("Retry-After") != "" && strings.Contains(exposed, "Retry-After")
}

// adviceBusy returns the advice for the reason in the relay's own 503.
func adviceBusy(reason string) string {
	switch {
	case strings.Contains(reason, "memory is short"):
		return adviceMemory
	case strings.Contains(reason, "too many connections"):
		return "raise SLUICE_MAX_CONNS, or close unused connections"
	case strings.Contains(reason, "too many open files"):
		return adviceDescriptors
	case strings.Contains(reason, auth.ErrWithheld.Error()):
		return admin.WithheldAdvice
	}
	return adviceUnready
}

// adviceStatus returns the advice for a response with an unexpected status.
func adviceStatus(a *answer) string {
	switch status := a.status; {
	case a.isRelayBusy():
		return adviceBusy(string(a.body))
	case status >= 300 && status < 400:
		return "give the address that it redirects to"
	case status == http.StatusForbidden:
		return "a relay without a token answers loopback names only: set AEP_TOKEN at the relay, or AEP_ORIGINS"
	case status == http.StatusBadGateway, status == http.StatusServiceUnavailable, status == http.StatusGatewayTimeout:
		return "the reverse proxy does not reach the relay: is it running and ready (/readyz), and does the proxy's upstream name its address?"
	case status == http.StatusNotFound:
		return "something else listens there, or a proxy has the relay below another path: check the URL"
	case status == http.StatusTooManyRequests:
		return "the relay (SLUICE_MAX_CONNS_PER_IP) or a proxy is limiting requests"
	}
	return "see the logs of the relay and the reverse proxy"
}
