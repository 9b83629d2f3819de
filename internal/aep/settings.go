package aep

import (
	"errors"
	"fmt"
	"math"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/aep/aepserver"
	"github.com/sluice-relay/sluice/internal/aep/board"
	"github.com/sluice-relay/sluice/internal/aep/keeper"
	"github.com/sluice-relay/sluice/internal/aep/otlpintake"
	"github.com/sluice-relay/sluice/internal/aep/push"
	"github.com/sluice-relay/sluice/internal/aep/usage"
	"github.com/sluice-relay/sluice/internal/lib/limit"
	"github.com/sluice-relay/sluice/internal/lib/units"
	"github.com/sluice-relay/sluice/internal/surface"
	"github.com/sluice-relay/sluice/internal/surface/settings"
)

const (
	envMaxBody         = "AEP_MAX_BODY"
	envMaxExport       = "SLUICE_MAX_EXPORT"
	envIngestRate      = "SLUICE_INGEST_RATE"
	envIngestBurst     = "SLUICE_INGEST_BURST"
	envHistory         = "SLUICE_HISTORY"
	envHistoryAge      = "SLUICE_HISTORY_AGE"
	envSubscriberAge   = "SLUICE_MAX_SUBSCRIBER_AGE"
	envCluster         = settings.EnvCluster
	envClusterName     = "SLUICE_CLUSTER_NAME"
	envClusterDomain   = "SLUICE_CLUSTER_DOMAIN"
	envClusterUser     = "SLUICE_CLUSTER_USER"
	envClusterPassword = "SLUICE_CLUSTER_PASSWORD" // the name of the variable, not a password
	envClusterToken    = "SLUICE_CLUSTER_TOKEN"    // the name of the variable, not a token
	envClusterCert     = "SLUICE_CLUSTER_CERT"
	envClusterKey      = "SLUICE_CLUSTER_KEY"
)

const (
	defaultMaxBatch = 10_000
	// minHistoryBytes catches a missing unit, or a 1 that was meant as "on".
	minHistoryBytes     = 1 << 20
	defaultClusterBytes = 1 << 30
	defaultHistoryAge   = 7 * 24 * time.Hour
	// minHistoryAge outlasts a failover, during which a batch must stay in the log.
	minHistoryAge      = time.Minute
	defaultClusterName = "sluice"
	minWatchTick       = 10 * time.Millisecond
	maxWatchTick       = time.Minute
	maxUsageDays       = 3660
	maxReplicas        = 5 // JetStream's limit
)

// clusterName matches what is valid both in a subject and as a stream's name.
var clusterName = regexp.MustCompile(`^[\w-]{1,32}$`)

// domainName matches one token of a subject, or nothing. A counted repeat would
// take 10 MB to compile.
var domainName = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[^.*>\pZ\pC]*$`) })

// Module implements surface.Module, and holds the surface's settings (R10).
type Module struct {
	MaxBodyBytes   int64 // of a POST /events
	MaxBatchEvents int   // in one body
	MaxExportBytes int64 // of an OpenTelemetry export
	MaxFrom        int   // resume positions in one from array
	// Delay is how long routine events may wait for a subscriber that does not say,
	// and MinDelay the least that one gets.
	Delay, MinDelay time.Duration
	// Pace says that publishers wait for subscribers who have fallen behind together.
	Pace bool
	// WatchTick is the time between two rows of one session.
	WatchTick time.Duration
	// IngestRate is the number of events per second that one client address may
	// publish, IngestBurst what it may publish at once. Both are 0 without a limit.
	IngestRate, IngestBurst int
	// Board says that browsers get the board at "/".
	Board bool
	// Push says that devices may register for notifications, and PushHosts names push
	// services besides the browsers' own.
	Push      bool
	PushHosts []string
	// UsageDays is for how many days the totals of usage are kept.
	UsageDays int
	// History is in NATS if Cluster is enabled, otherwise in the data directory.
	History History
	Cluster Cluster
	// Questions bounds the records of kept questions, which are stored beside the history.
	Questions keeper.Config
	// MaxSubscriberAge is how long a subscriber stays on one node of a cluster; 0 for no limit.
	MaxSubscriberAge time.Duration
}

// History holds the settings of the durable log, in SQLite or in a cluster.
type History struct {
	MaxBytes int64 // 0 if there is no durable log
	MaxAge   time.Duration
	Sync     bool // sync to disk before acknowledging
}

// Enabled reports whether events go through a durable log.
func (h History) Enabled() bool { return h.MaxBytes > 0 }

// Cluster holds the settings of the connection to NATS.
type Cluster struct {
	Servers  []string // nats:// or tls:// URLs without credentials
	Name     string
	Domain   string // of JetStream; empty for that of the connected server
	Replicas int    // 0 means 3 if NATS is clustered, otherwise 1
	RaiseAge bool   // SLUICE_HISTORY_AGE is set, so it may raise the stream's age limit

	User            string
	Password, Token settings.Secret
	CredsFile       string

	CAFile, CertFile, KeyFile string
}

// Enabled reports whether the relay is a node of a cluster.
func (c Cluster) Enabled() bool { return len(c.Servers) > 0 }

// Name implements surface.Module.
func (*Module) Name() string { return name }

// Routes implements surface.Module.
func (*Module) Routes() []surface.Route {
	return append(aepserver.Routes(), surface.Route{Path: board.Route, Grants: true})
}

// Declare implements surface.Module.
func (m *Module) Declare(s *settings.Set) {
	s.ListAfter(settings.EnvMaxSessions)
	s.Add(envMaxBody, "16MiB", settings.Bytes(&m.MaxBodyBytes, 1),
		"maximum size of a POST /events body; see also SLUICE_MAX_EXPORT")
	s.Add("AEP_MAX_BATCH", strconv.Itoa(defaultMaxBatch), settings.Int(&m.MaxBatchEvents, 1, math.MaxInt),
		"maximum events in an NDJSON body; if you lower it, also mapped records in an OpenTelemetry export")
	m.declareExports(s)
	m.MaxFrom, _ = strconv.Atoi(s.Value(settings.EnvMaxSessions)) // always a number
	s.Optional("AEP_MAX_FROM", "same as AEP_MAX_SESSIONS", settings.Int(&m.MaxFrom, 0, math.MaxInt),
		"maximum resume positions in one subscription")
	s.Add("SLUICE_DELAY", "0", settings.Seconds(&m.Delay, 0, aep.MaxDelay),
		"how long a busy relay may hold routine events for a subscriber that asks for no delay, such as 250ms; at most 10s")
	s.Add("SLUICE_MIN_DELAY", "0", settings.Seconds(&m.MinDelay, 0, aep.MaxDelay),
		"minimum delay of routine events for every subscriber; at most 10s")
	s.Add("SLUICE_PACE", "on", settings.Enum(&m.Pace, "on off", true, false),
		"slow a fleet's busy publishers while its subscribers catch up together: on or off")
	s.Add("SLUICE_WATCH_TICK", aepserver.DefaultWatchTick.String(), settings.Seconds(&m.WatchTick, minWatchTick, maxWatchTick),
		"how often watchers of sessions get the rows that have changed, from 10ms to 1m")
	s.Add("SLUICE_BOARD", "on", settings.Enum(&m.Board, "on off", true, false),
		"serve the board to browsers at the root path: on or off")
	s.Add(push.EnvSwitch, "on", settings.Enum(&m.Push, "on off", true, false),
		"send notifications to the devices that ask for them on the board: on or off")
	s.Optional(push.EnvHosts, "none", settings.List(&m.PushHosts, push.ParseHosts),
		"comma-separated push services besides the browsers' own, as host or host:port; only these may have private addresses")

	s.ListAfter(settings.EnvConnsPerIP)
	s.Add(envIngestRate, "0", settings.PerAddress(&m.IngestRate, limit.MaxRate),
		"maximum events per second per client address; 0 means no limit")
	m.IngestBurst = 2 * m.IngestRate
	s.Optional(envIngestBurst, "twice SLUICE_INGEST_RATE", settings.Int(&m.IngestBurst, 0, limit.MaxBurst),
		"events that a client address may publish in a burst; a larger batch needs the full allowance")

	s.ListAfter(settings.EnvData)
	h, c := &m.History, &m.Cluster
	s.Add(envHistory, "0", settings.Bytes(&h.MaxBytes, 0),
		"size of the event history that survives restarts, such as 1GiB; 0 keeps events in memory only; in a cluster the default is 1GiB")
	s.Add(envHistoryAge, "168h", settings.Retention(&h.MaxAge, minHistoryAge),
		"maximum age of the events in the stored history, at least 1m")
	s.Add("SLUICE_HISTORY_SYNC", "on", settings.Enum(&h.Sync, "on off", true, false),
		"sync the history to disk before acknowledging: on or off; with off, a power cut can lose acknowledged events")
	s.Add(keeper.EnvBudget, "1GiB", settings.Bytes(&m.Questions.BudgetBytes, minHistoryBytes),
		"size of the records of kept questions, beyond which new keys are refused; at least 1MiB")
	s.Add(keeper.EnvRetention, "4560h", settings.Retention(&m.Questions.Retention, minHistoryAge),
		"how long a kept question's record and key stay after its expiry, at least 1m")
	s.Add(usage.EnvDays, "400", settings.Int(&m.UsageDays, 0, maxUsageDays),
		"for how many days totals of tokens and cost are kept; 0 erases them")
	c.declare(s)
	c.RaiseAge = c.Enabled() && s.Explicit(envHistoryAge)
	s.Add(envSubscriberAge, "0", settings.Seconds(&m.MaxSubscriberAge, 0, settings.MaxAge),
		"in a cluster, maximum time before a subscriber with a cursor must reconnect, which rebalances the nodes, such as 30m; 0 means no limit")
	switch text := s.Text(envHistory); {
	case c.Enabled() && text == "":
		h.MaxBytes = defaultClusterBytes
	case (c.Enabled() || h.Enabled()) && h.MaxBytes < minHistoryBytes:
		s.Fail(envHistory, fmt.Errorf("%s is %w: at least %s", settings.Quote(text), settings.ErrRange, units.FormatSize(minHistoryBytes)))
	}
}

// declareExports applies AEP_MAX_BODY to exports only if the operator has set it, because
// an exporter never retries a 413 (R2360).
func (m *Module) declareExports(s *settings.Set) {
	const most = otlpintake.MaxBodyBytes
	s.Add(envMaxExport, "64MiB", settings.Bytes(&m.MaxExportBytes, 1),
		"maximum size of an OpenTelemetry export after inflating, at most 64MiB; if you set only AEP_MAX_BODY, that applies")
	if m.MaxExportBytes > most {
		s.Fail(envMaxExport, fmt.Errorf("%s is %w: at most %s", settings.Quote(s.Text(envMaxExport)), settings.ErrRange, units.FormatSize(most)))
	}
	if s.Explicit(envMaxBody) && !s.Explicit(envMaxExport) {
		m.MaxExportBytes = min(m.MaxBodyBytes, most)
		s.FromPreset = slices.DeleteFunc(s.FromPreset, func(env string) bool { return env == envMaxExport })
	}
}

// exportLimits returns the limits of an OpenTelemetry export (R2360, R2361).
func (m *Module) exportLimits() otlpintake.Limits {
	l := otlpintake.Limits{Bytes: m.MaxExportBytes, BytesSetting: envMaxExport, Records: math.MaxInt}
	if m.MaxExportBytes == m.MaxBodyBytes {
		l.BytesSetting += " or " + envMaxBody
	}
	if m.MaxBatchEvents < defaultMaxBatch {
		l.Records = m.MaxBatchEvents
	}
	return l
}

func (c *Cluster) declare(s *settings.Set) {
	s.Optional(envCluster, "none", settings.List(&c.Servers, parseServers),
		"comma-separated NATS servers that hold the history of a cluster: nats://host:4222 or tls://host:4222")
	s.Add(envClusterName, "sluice", settings.Text(&c.Name),
		"name of the cluster; relays with the same name share their events")
	s.Optional(envClusterDomain, "that of the NATS server", settings.Text(&c.Domain),
		"JetStream domain that holds the history; set it on all nodes if they connect to a hub and its leaves")
	s.Add("SLUICE_CLUSTER_REPLICAS", "0", settings.Int(&c.Replicas, 0, maxReplicas),
		"copies of a new cluster's history, at most 5; 0 means 3, or 1 on a single NATS server")
	s.Optional(envClusterUser, "none", settings.Text(&c.User),
		"user name for NATS")
	s.Optional(envClusterPassword, "none", settings.Credential(&c.Password),
		"password of SLUICE_CLUSTER_USER")
	s.Optional(envClusterToken, "none", settings.Credential(&c.Token),
		"token for NATS")
	s.Optional("SLUICE_CLUSTER_CREDS", "none", settings.Path(&c.CredsFile),
		"NATS credentials file with a user JWT and its seed")
	s.Optional("SLUICE_CLUSTER_CA", "none", settings.Path(&c.CAFile),
		"PEM file of the authorities that sign the NATS servers' certificates, instead of the system's")
	s.Optional(envClusterCert, "none", settings.Path(&c.CertFile),
		"PEM file of the client certificate for NATS")
	s.Optional(envClusterKey, "none", settings.Path(&c.KeyFile),
		"PEM file of the private key of SLUICE_CLUSTER_CERT")
	c.check(s)
}

// Check implements surface.Checker. It refuses settings that have no effect.
func (m *Module) Check(s *settings.Set, served bool, _ []surface.Route) {
	const notServed = "it applies to the aep surface, which " + settings.EnvSurfaces + " leaves out"
	const noHistory = "neither " + envHistory + " nor " + envCluster + " is set"
	switch {
	case m.IngestRate > 0 && m.IngestBurst == 0:
		s.Fail(envIngestBurst, fmt.Errorf("\"0\" is %w: at least 1 with %s", settings.ErrRange, envIngestRate))
	case m.IngestRate == 0 && m.IngestBurst > 0:
		s.NoEffect(envIngestBurst, envIngestRate+" sets no limit")
	case m.Cluster.Enabled() && !served:
		s.NoEffect(envCluster, notServed)
	case m.History.Enabled() && !served:
		s.NoEffect(envHistory, notServed)
	case !m.History.Enabled() && m.History.MaxAge != defaultHistoryAge:
		s.NoEffect(envHistoryAge, noHistory)
	case !m.History.Enabled() && m.Questions.BudgetBytes != keeper.DefaultBudgetBytes:
		s.NoEffect(keeper.EnvBudget, noHistory)
	case !m.History.Enabled() && m.Questions.Retention != keeper.DefaultRetention:
		s.NoEffect(keeper.EnvRetention, noHistory)
	case !m.Cluster.Enabled() && m.Cluster.Name != defaultClusterName:
		s.NoEffect(envClusterName, envCluster+" is not set")
	case !m.Cluster.Enabled() && m.Cluster.Domain != "":
		s.NoEffect(envClusterDomain, envCluster+" is not set")
	case m.MaxSubscriberAge > 0 && m.MaxSubscriberAge < time.Second:
		s.Fail(envSubscriberAge, fmt.Errorf("%s is %w: 0, or at least 1s", settings.Quote(s.Text(envSubscriberAge)), settings.ErrRange))
	case !m.Cluster.Enabled() && m.MaxSubscriberAge > 0:
		s.NoEffect(envSubscriberAge, envCluster+" is not set")
	}
}

func (c *Cluster) check(s *settings.Set) {
	switch why := settings.UnusablePath(c.User, settings.MaxPathBytes); {
	case why != "":
		s.Fail(envClusterUser, errors.New(why))
	case !clusterName.MatchString(c.Name):
		s.Fail(envClusterName, fmt.Errorf("%s is not 1 to 32 letters, digits, hyphens and underscores", settings.Quote(c.Name)))
	case len(c.Domain) > 255 || !domainName().MatchString(c.Domain):
		s.Fail(envClusterDomain, fmt.Errorf("%s is not a JetStream domain: use up to 255 characters, without dots, spaces, * and >", settings.Quote(c.Domain)))
	case c.Enabled() && c.Password.IsSet() && c.User == "":
		s.Fail(envClusterPassword, errors.New("needs "+envClusterUser))
	case c.CertFile != "" && c.KeyFile == "":
		s.Fail(envClusterCert, errors.New("needs "+envClusterKey))
	case c.KeyFile != "" && c.CertFile == "":
		s.Fail(envClusterKey, errors.New("needs "+envClusterCert))
	}
}

// parseServers reads a list of servers. An entry without a scheme has that of
// the entry before it, so that tls://a,b never reaches b in plain text.
func parseServers(s string) (servers []string, _ error) {
	if strings.Contains(s, "@") { // never quoted
		return nil, fmt.Errorf("must not contain credentials: set %s and %s, or %s", envClusterUser, envClusterPassword, envClusterToken)
	}
	scheme := "nats"
	for entry := range strings.SplitSeq(s, ",") {
		addr := strings.TrimSpace(entry)
		if before, after, ok := strings.Cut(addr, "://"); ok {
			scheme, addr = before, after
		}
		if !slices.Contains([]string{"nats", "tls"}, scheme) || !validServer(addr) {
			return nil, fmt.Errorf("%s is not a NATS server such as nats://host:4222 or tls://host:4222", settings.Quote(entry))
		}
		servers = append(servers, scheme+"://"+addr)
	}
	return servers, nil
}

// validServer reports whether addr is a host with an optional port.
func validServer(addr string) bool {
	u, err := url.Parse("//" + addr)
	if err != nil || u.Host != addr {
		return false
	}
	_, err = settings.ParseHost(u.Hostname())
	return err == nil && (u.Port() == "" || settings.ValidPort(u.Port()))
}
