package config

import (
	"cmp"
	"log/slog"
	"math"
	"net"
	"time"

	"github.com/sluice-relay/sluice/engine/fanout"
	"github.com/sluice-relay/sluice/internal/aepws/aepwsserver"
	"github.com/sluice-relay/sluice/internal/firehose/firehoseserver"
	"github.com/sluice-relay/sluice/internal/lib/limit"
	"github.com/sluice-relay/sluice/internal/sync/syncserver"
)

// Config holds every setting of the relay, validated and with defaults
// filled in. It comes from [FromEnv]; the zero value is not usable.
type Config struct {
	// Profile names the preset that supplies unset variables, "" for none. Preset
	// lists the variables that it supplied, in reading order; see
	// [Config.FromPreset].
	Profile string
	Preset  []string
	// ServiceLinks names the variables that were treated as unset because they
	// hold the address of a Kubernetes Service.
	ServiceLinks []string

	// Port is the TCP port, 0 to 65535; 0 asks the kernel for one.
	Port int
	// Host is the configured bind address: an IP address without brackets,
	// a name, or unix: and the absolute path of a Unix socket. Empty when none
	// was configured; see [Config.ListenAddrs].
	Host string
	// Sockets are the listeners inherited from the service manager. If there are
	// any, they replace Host and Port.
	Sockets []net.Listener
	// Origins are the extra web origins that may use a relay without a
	// token (R38), normalised as by [auth.ParseOrigins]. AnyOrigin stands
	// for "*".
	Origins   []string
	AnyOrigin bool
	// Token is a shared bearer token and TokenFile the path of a file of
	// others; all are valid. With neither there is no authentication and
	// there are no commands; see [Config.HasToken] and [Config.Tokens].
	Token     Secret
	TokenFile string
	// AccessFile is the path of the file of fleets, grants and issuers.
	AccessFile string

	// BufferEvents is the number of events kept per session, 0 for none.
	BufferEvents int
	// BufferBytes bounds what all sessions keep, in bytes; 0 sets no bound
	// (R175).
	BufferBytes int64
	// MaxSessions is the number of session buffers held at once, at least 1.
	MaxSessions int
	// MaxBodyBytes is the size of the largest POST /events body, at least 1.
	MaxBodyBytes int64
	// MaxBatchEvents is the number of events in one body, at least 1.
	MaxBatchEvents int
	// MaxFrom is the number of resume positions in one from array. Unless
	// set it is MaxSessions (R10).
	MaxFrom int

	// MaxConns is the number of open connections; 0 means that it is to be
	// derived from the descriptor limit.
	MaxConns int
	// MaxConnsPerIP is the number of open connections of one client address;
	// 0 sets no cap. At most MaxConns, if that is set.
	MaxConnsPerIP int
	// IngestRate is the number of events per second that one client address
	// may publish, IngestBurst what it may publish at once; both are 0 when
	// there is no limit, both above 0 when there is one.
	IngestRate, IngestBurst int
	// TrustedProxies are the peers whose X-Forwarded-For counts, normalised as
	// by [limit.ParseProxies].
	TrustedProxies []string

	// Surfaces lists the enabled surfaces; see [Config.Serves]. Named reports
	// whether SLUICE_SURFACES was set. If so, a surface that cannot be served is a
	// startup error; otherwise it is skipped.
	Surfaces []string
	Named    bool
	// Data is the data directory, created on first write. DataSet reports whether
	// SLUICE_DATA was set; if so, an unusable directory is a startup error.
	Data    string
	DataSet bool
	// History is the durable log of the aep surface. It is in NATS if Cluster is
	// enabled, otherwise in Data.
	History History
	Cluster Cluster
	// Sync holds the sync settings. Its admin route exists only if SyncAdminToken
	// is set (S47).
	Sync                  syncserver.Config
	SyncAdminToken        Secret
	SyncRegistrationToken Secret

	// Firehose holds the firehose settings. Its publish and admin routes exist
	// only if their tokens are set (F52, F70).
	Firehose                                 firehoseserver.Settings
	FirehosePublishToken, FirehoseAdminToken Secret

	// AEPWS holds the aepws settings; for the token see [Config.CheckAEPWS].
	AEPWS      aepwsserver.Settings
	AEPWSToken Secret

	// Admin is the host:port of the admin listener, "" for none.
	Admin string
	// IdleTimeout is how long a connection may be idle between two requests, a
	// second to a day.
	IdleTimeout time.Duration
	// ShutdownDelay is how long a stopping relay is unready but serves as usual,
	// 0 to 10 minutes.
	ShutdownDelay time.Duration
	// Drain is the period over which a shutdown spreads disconnects, 0 to 10
	// minutes; 0 disconnects everyone at once.
	Drain time.Duration
	// Loops is the number of event loops; 0 means one per core.
	Loops int
	// SendBufferBytes is the kernel's send buffer of a connection that carries
	// a stream, 16 KiB to 4 MiB.
	SendBufferBytes int

	// GCPercent is GOGC: at least 1, or GCOff. MemoryLimitBytes is GOMEMLIMIT: at
	// least 1, or NoMemoryLimit. The Go runtime has already applied values from
	// the environment before main.
	GCPercent        int
	MemoryLimitBytes int64

	// LogFormat is "text" or "json".
	LogFormat string
	// LogLevel is the lowest level that is logged.
	LogLevel slog.Level
	// AccessLog enables a log line per request.
	AccessLog bool
	// Compress says when events are compressed for consumers.
	Compress fanout.Compress
}

const (
	// maxLoops bounds SLUICE_LOOPS: the reactor numbers its loops in a byte.
	maxLoops = 255
	// maxDrain bounds SLUICE_DRAIN and SLUICE_SHUTDOWN_DELAY; supervisors kill the
	// process much sooner.
	maxDrain = 10 * time.Minute
	// defaultIdleTimeout is above the 600 s for which cloud load balancers reuse a
	// connection. If the relay closed first, a request could cross the close and
	// fail with 502.
	defaultIdleTimeout = 620 * time.Second
	maxIdleTimeout     = 24 * time.Hour
)

// FromEnv reads the configuration through lookup, which works like
// os.LookupEnv. The profile supplies variables that are unset or empty. sockets
// are the inherited listeners, if any. The error is a [*VariableError] for the
// first invalid variable (R11); it is one line and never contains a token.
func FromEnv(lookup func(string) (string, bool), sockets ...net.Listener) (Config, error) {
	r := reader{lookup: lookup}
	profile := r.profile(EnvProfile) // first, because it supplies defaults
	c := Config{
		Profile:        profile,
		Port:           r.number(EnvPort, 8787, 0, math.MaxUint16),
		Host:           r.host(EnvHost),
		Sockets:        sockets,
		Token:          NewSecret(r.text(EnvToken)),
		TokenFile:      r.path(EnvTokenFile),
		AccessFile:     r.path(EnvAccess),
		BufferEvents:   r.number(EnvBuffer, 10_000, 0, math.MaxInt),
		MaxSessions:    r.number(EnvMaxSessions, 500, 1, math.MaxInt),
		MaxBodyBytes:   r.bytes(EnvMaxBody, 16<<20, 1),
		MaxBatchEvents: r.number(EnvMaxBatch, 10_000, 1, math.MaxInt),
		BufferBytes:    r.bytes(EnvBufferBytes, 1<<30, 0),
		MaxConns:       r.number(EnvMaxConns, 0, 0, math.MaxInt),
		MaxConnsPerIP:  r.number(EnvConnsPerIP, 0, 0, math.MaxInt),
		IngestRate:     r.number(EnvIngestRate, 0, 0, limit.MaxRate),
		TrustedProxies: r.proxies(EnvProxies),
		Admin:          r.admin(EnvAdmin, "127.0.0.1:8788"),
		IdleTimeout:    r.duration(EnvIdleTimeout, defaultIdleTimeout, time.Second, maxIdleTimeout),
		ShutdownDelay:  r.duration(EnvDelay, 0, 0, maxDrain),
		Drain:          r.duration(EnvDrain, 0, 0, maxDrain),
		Loops:          r.number(EnvLoops, 0, 0, maxLoops),
		LogFormat:      r.choice(EnvLogFormat, "text", "json"),
	}
	c.Surfaces, c.Named = r.surfaces(EnvSurfaces)
	c.Data = cmp.Or(r.path(EnvData), defaultData)
	c.DataSet = r.text(EnvData) != ""
	c.Cluster = r.cluster()
	c.History = r.history(c.Cluster.Enabled())
	c.AEPWS, c.AEPWSToken = r.aepws()
	c.Sync, c.SyncAdminToken, c.SyncRegistrationToken = r.sync(c.AEPWS.Path)
	c.Firehose, c.FirehosePublishToken, c.FirehoseAdminToken = r.firehose()
	c.Origins, c.AnyOrigin = r.origins(EnvOrigins)
	c.MaxFrom = r.number(EnvMaxFrom, c.MaxSessions, 0, math.MaxInt)
	c.IngestBurst = r.number(EnvIngestBurst, 2*c.IngestRate, 0, limit.MaxBurst)
	c.LogLevel = logLevels[r.choice(EnvLogLevel, "info", "debug", "warn", "error")]
	c.AccessLog = r.choice(EnvAccessLog, "off", "on") == "on"
	c.SendBufferBytes = int(r.size(EnvSendBuffer, 256<<10, minSendBuffer, maxSendBuffer))
	c.Compress = compressPolicies[r.choice(EnvCompress, "auto", "on", "off")]
	c.GCPercent = r.gcPercent(EnvGCPercent)
	c.MemoryLimitBytes = r.memory(EnvMemoryLimit)
	c.Preset, c.ServiceLinks = r.given, r.links
	c.checkEffect(&r)
	if r.err != nil {
		return Config{}, r.err
	}
	return c, nil
}

var logLevels = map[string]slog.Level{
	"debug": slog.LevelDebug,
	"info":  slog.LevelInfo,
	"warn":  slog.LevelWarn,
	"error": slog.LevelError,
}

var compressPolicies = map[string]fanout.Compress{"auto": fanout.CompressAuto, "on": fanout.CompressOn, "off": fanout.CompressOff}
