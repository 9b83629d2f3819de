package config

import (
	"cmp"
	"strings"

	"github.com/sluice-relay/sluice/internal/surface/settings"
	"github.com/sluice-relay/sluice/profiles"
)

// Names of the variables, as the contract (R10, R38, R175), this relay
// (SLUICE_) or the Go runtime (GO) defines them.
const (
	EnvPort        = "AEP_PORT"
	EnvHost        = "AEP_HOST"
	EnvOrigins     = "AEP_ORIGINS"
	EnvToken       = settings.EnvToken
	EnvTokenFile   = settings.EnvTokenFile
	EnvAccess      = "SLUICE_ACCESS"
	EnvBuffer      = "AEP_BUFFER"
	EnvMaxSessions = "AEP_MAX_SESSIONS"
	EnvMaxBody     = "AEP_MAX_BODY"
	EnvMaxBatch    = "AEP_MAX_BATCH"
	EnvMaxFrom     = "AEP_MAX_FROM"
	EnvBufferBytes = "AEP_BUFFER_BYTES"
	EnvSurfaces    = "SLUICE_SURFACES"
	EnvData        = settings.EnvData
	EnvProfile     = "SLUICE_PROFILE"
	EnvAdmin       = "SLUICE_ADMIN"
	EnvMaxConns    = "SLUICE_MAX_CONNS"
	EnvConnsPerIP  = "SLUICE_MAX_CONNS_PER_IP"
	EnvIngestRate  = "SLUICE_INGEST_RATE"
	EnvIngestBurst = "SLUICE_INGEST_BURST"
	EnvProxies     = "SLUICE_TRUSTED_PROXIES"
	EnvDrain       = "SLUICE_DRAIN"
	EnvDelay       = "SLUICE_SHUTDOWN_DELAY"
	EnvIdleTimeout = "SLUICE_IDLE_TIMEOUT"
	EnvLoops       = "SLUICE_LOOPS"
	EnvSendBuffer  = "SLUICE_SEND_BUFFER"
	EnvCompress    = "SLUICE_COMPRESS"
	EnvAccessLog   = "SLUICE_ACCESS_LOG"
	EnvLogFormat   = "SLUICE_LOG_FORMAT"
	EnvLogLevel    = "SLUICE_LOG_LEVEL"
	EnvGCPercent   = "GOGC"
	EnvMemoryLimit = "GOMEMLIMIT"
)

// Names of the sync relay's variables, as its contract defines them (section 1).
const (
	EnvMaxOwnerBytes    = "MAX_OWNER_BYTES"
	EnvMaxEventsPerPush = "MAX_EVENTS_PER_PUSH"
	EnvMaxEventBytes    = "MAX_EVENT_BYTES"
	EnvMaxBlobBytes     = "MAX_BLOB_BYTES"
	EnvMaxEventsPerPull = "MAX_EVENTS_PER_PULL"
	EnvDefaultPerPull   = "DEFAULT_EVENTS_PER_PULL"
	EnvMaxPullBytes     = "MAX_PULL_BYTES"
	EnvMaxStreams       = "MAX_STREAMS_PER_COMPACT"
	EnvMaxTotalBytes    = "MAX_TOTAL_BYTES"
	EnvMaxOwners        = "MAX_OWNERS"
	EnvWritesDisabled   = "WRITES_DISABLED"
	EnvCompaction       = "COMPACTION_INTERVAL_MS"
	EnvBasePaths        = "SYNC_BASE_PATHS"
	EnvSeqFloor         = "SEQ_FLOOR"
	EnvSynchronous      = "SQLITE_SYNCHRONOUS"
	EnvSyncAdmin        = "SYNC_ADMIN_TOKEN" // the name of the variable, not a token

	EnvRegistration      = "SYNC_REGISTRATION"
	EnvRegistrationToken = "SYNC_REGISTRATION_TOKEN" // the name of the variable, not a token
	EnvRegistrationRate  = "SYNC_REGISTRATIONS_PER_HOUR"
	EnvPushRate          = "SYNC_PUSHES_PER_MINUTE"
	EnvUploadRate        = "SYNC_UPLOADS_PER_MINUTE"
)

// Names of the firehose's variables, as its contract defines them (section 1).
const (
	EnvReplayFrames  = "FIREHOSE_REPLAY_FRAMES"
	EnvReplayBytes   = "FIREHOSE_REPLAY_BYTES"
	EnvSyncInterval  = "FIREHOSE_SYNC_INTERVAL_MS"
	EnvFirehoseFloor = "FIREHOSE_SEQ_FLOOR"
	EnvSeqReserve    = "FIREHOSE_SEQ_RESERVE"
	EnvMaxConsumers  = "FIREHOSE_MAX_CONSUMERS"
	EnvWriteTimeout  = "FIREHOSE_WRITE_TIMEOUT_MS"
	EnvPing          = "FIREHOSE_PING_MS"
	EnvMaxFrameBytes = "FIREHOSE_MAX_FRAME_BYTES"
	EnvServerHeader  = "FIREHOSE_SERVER_HEADER"
	EnvPublishToken  = "FIREHOSE_PUBLISH_TOKEN" // the name of the variable, not a token
	EnvFrameRate     = "FIREHOSE_FRAMES_PER_SECOND"
	EnvUpstreams     = "FIREHOSE_UPSTREAMS"
	EnvCursorPersist = "FIREHOSE_CURSOR_PERSIST_MS"
	EnvVerify        = "FIREHOSE_VERIFY"
	EnvFirehoseAdmin = "FIREHOSE_ADMIN_TOKEN" // the name of the variable, not a token

	EnvWaitForProducer = "FIREHOSE_WAIT_FOR_PRODUCER"
)

// Names of the aepws variables, as its contract defines them (section 1).
const (
	EnvAEPWSPath        = "AEPWS_PATH"
	EnvAEPWSToken       = "AEPWS_TOKEN" // the name of the variable, not a token
	EnvAEPWSOpen        = "AEPWS_ALLOW_OPEN"
	EnvAEPWSMessage     = "AEPWS_MAX_MESSAGE_BYTES"
	EnvAEPWSHeartbeat   = "AEPWS_HEARTBEAT_MS"
	EnvAEPWSOpenTimeout = "AEPWS_OPEN_TIMEOUT_MS"
	EnvAEPWSConns       = "AEPWS_MAX_CONNECTIONS"
	EnvAEPWSRate        = "AEPWS_EVENTS_PER_SECOND"
	EnvRetentionEvents  = "AEPWS_RETENTION_EVENTS"
	EnvRetentionAge     = "AEPWS_RETENTION_MS"
	EnvRetentionBytes   = "AEPWS_RETENTION_BYTES"
	EnvAckTimeout       = "AEPWS_ACK_TIMEOUT_MS"
	EnvMaxAttempts      = "AEPWS_MAX_ATTEMPTS"
	EnvBackoff          = "AEPWS_BACKOFF_MS"
	EnvMultiplier       = "AEPWS_BACKOFF_MULTIPLIER"
	EnvMaxBackoff       = "AEPWS_BACKOFF_MAX_MS"
	EnvStrictTypes      = "AEPWS_STRICT_TYPES"
	EnvExtraTypes       = "AEPWS_EXTRA_TYPES"
	EnvFragments        = "AEPWS_FRAGMENTS"
)

// Variable is a row of the settings table.
type Variable struct {
	Env     string            // name in the environment
	Flag    string            // command-line name; "" for secrets and Go runtime variables
	Default string            // the default value, or a description of it
	get     func(*Config) any // see [Variable.Value]
	Usage   string            // help text; starts with "sync: " and so on for those surfaces
}

// Variables returns all settings in the order in which they are printed.
// The slice is the caller's.
func Variables() []Variable {
	return []Variable{
		{EnvPort, "port", "8787", func(c *Config) any { return c.Port }, "TCP port; 0 picks a free one"},
		{EnvHost, "host", "loopback, or all interfaces with a token", func(c *Config) any { return c.Host }, "address or host name to bind, or unix:/path for a Unix socket"},
		{EnvOrigins, "origins", "none", func(c *Config) any { return either(c.AnyOrigin, "*", strings.Join(c.Origins, ",")) }, "comma-separated web origins allowed when no token is set, or * for all"},
		{EnvToken, "", "none", func(c *Config) any { return c.Token }, "shared bearer token; without a token, the relay needs no authentication and refuses commands"},
		{EnvTokenFile, "token-file", "none", func(c *Config) any { return c.TokenFile }, "file of bearer tokens, one per line; reloaded on SIGHUP"},
		{EnvAccess, "access", "none", func(c *Config) any { return c.AccessFile }, "TOML file of fleets, grants and token issuers; reloaded when it changes"},
		{EnvBuffer, "buffer", "10000", func(c *Config) any { return c.BufferEvents }, "maximum events kept for replay per session"},
		{EnvMaxSessions, "max-sessions", "500", func(c *Config) any { return c.MaxSessions }, "maximum sessions kept for replay"},
		{EnvMaxBody, "max-body", "16MiB", func(c *Config) any { return c.MaxBodyBytes }, "maximum size of a POST /events body"},
		{EnvMaxBatch, "max-batch", "10000", func(c *Config) any { return c.MaxBatchEvents }, "maximum events in an NDJSON body"},
		{EnvMaxFrom, "max-from", "same as AEP_MAX_SESSIONS", func(c *Config) any { return c.MaxFrom }, "maximum resume positions in one subscription"},
		{EnvBufferBytes, "buffer-bytes", "1GiB", func(c *Config) any { return c.BufferBytes }, "maximum total size of the replay buffers; 0 means no limit"},
		{EnvSurfaces, "surfaces", "all", func(c *Config) any { return c.Surfaces }, "comma-separated protocols to serve: " + strings.Join(surfaces, ", ")},
		{EnvData, "data", "sluice-data", func(c *Config) any { return c.Data }, "data directory, created on first write"},
		{EnvHistory, "history", "0", func(c *Config) any { return c.History.MaxBytes }, "size of the event history that survives restarts, such as 1GiB; 0 keeps events in memory only; in a cluster the default is 1GiB"},
		{EnvHistoryAge, "history-age", "168h", func(c *Config) any { return c.History.MaxAge }, "maximum age of the events in the stored history, at least 1m"},
		{EnvHistorySync, "history-sync", "on", func(c *Config) any { return either(c.History.Sync, "on", "off") }, "sync the history to disk before acknowledging: on or off; with off, a power cut can lose acknowledged events"},
		{EnvCluster, "cluster", "none", func(c *Config) any { return c.Cluster.Servers }, "comma-separated NATS servers that hold the history of a cluster: nats://host:4222 or tls://host:4222"},
		{EnvClusterName, "cluster-name", "sluice", func(c *Config) any { return c.Cluster.Name }, "name of the cluster; relays with the same name share their events"},
		{EnvClusterReplicas, "cluster-replicas", "0", func(c *Config) any { return c.Cluster.Replicas }, "copies of a new cluster's history, at most 5; 0 means 3, or 1 on a single NATS server"},
		{EnvClusterUser, "cluster-user", "none", func(c *Config) any { return c.Cluster.User }, "user name for NATS"},
		{EnvClusterPassword, "", "none", func(c *Config) any { return c.Cluster.Password }, "password of SLUICE_CLUSTER_USER"},
		{EnvClusterToken, "", "none", func(c *Config) any { return c.Cluster.Token }, "token for NATS"},
		{EnvClusterCreds, "cluster-creds", "none", func(c *Config) any { return c.Cluster.CredsFile }, "NATS credentials file with a user JWT and its seed"},
		{EnvClusterCA, "cluster-ca", "none", func(c *Config) any { return c.Cluster.CAFile }, "PEM file of the authorities that sign the NATS servers' certificates, instead of the system's"},
		{EnvClusterCert, "cluster-cert", "none", func(c *Config) any { return c.Cluster.CertFile }, "PEM file of the client certificate for NATS"},
		{EnvClusterKey, "cluster-key", "none", func(c *Config) any { return c.Cluster.KeyFile }, "PEM file of the private key of SLUICE_CLUSTER_CERT"},
		{EnvProfile, "profile", "none", func(c *Config) any { return c.Profile }, "preset that supplies defaults for unset settings: " + strings.Join(profiles.Names(), ", ")},
		{EnvAdmin, "admin", "127.0.0.1:8788", func(c *Config) any { return cmp.Or(c.Admin, adminOff) }, "host:port of the admin listener (metrics, profiles, readiness), or off"},
		{EnvMaxConns, "max-conns", "0", func(c *Config) any { return c.MaxConns }, "maximum open connections; 0 derives it from the file descriptor limit"},
		{EnvConnsPerIP, "max-conns-per-ip", "0", func(c *Config) any { return c.MaxConnsPerIP }, "maximum open connections per client address; 0 means no limit"},
		{EnvIngestRate, "ingest-rate", "0", func(c *Config) any { return c.IngestRate }, "maximum events per second per client address; 0 means no limit"},
		{EnvIngestBurst, "ingest-burst", "twice SLUICE_INGEST_RATE", func(c *Config) any { return c.IngestBurst }, "events that a client address may publish in a burst; a larger batch needs the full allowance"},
		{EnvProxies, "trusted-proxies", "none", func(c *Config) any { return c.TrustedProxies }, "comma-separated proxies whose X-Forwarded-For is trusted: addresses, ranges such as 10.0.0.0/8, or unix for peers on a Unix socket"},
		{EnvIdleTimeout, "idle-timeout", "620s", func(c *Config) any { return seconds(c.IdleTimeout) }, "timeout for idle keep-alive connections, 1s to 24h; keep it above the load balancer's"},
		{EnvDelay, "shutdown-delay", "0s", func(c *Config) any { return c.ShutdownDelay }, "time to keep serving after SIGTERM while /readyz fails, at most 10m"},
		{EnvDrain, "drain", "0s", func(c *Config) any { return c.Drain }, "time over which a shutdown spreads its disconnects, at most 10m"},
		{EnvLoops, "loops", "0", func(c *Config) any { return c.Loops }, "number of event loops; 0 means one per core"},
		{EnvCompress, "compress", "auto", func(c *Config) any { return c.Compress.String() }, "compress events for consumers that accept it: auto (where many get the same events), on or off"},
		{EnvSendBuffer, "send-buffer", "256KiB", func(c *Config) any { return c.SendBufferBytes }, "size of the kernel's send buffer for each stream, 16KiB to 4MiB"},
		{EnvLogFormat, "log-format", "text", func(c *Config) any { return c.LogFormat }, "format of the log on stderr: text or json"},
		{EnvLogLevel, "log-level", "info", func(c *Config) any { return strings.ToLower(c.LogLevel.String()) }, "lowest level to log: debug, info, warn or error"},
		{EnvAccessLog, "access-log", "off", func(c *Config) any { return either(c.AccessLog, "on", "off") }, "log every request: on or off"},
		{EnvGCPercent, "", "100", func(c *Config) any { return orOff(c.GCPercent, GCOff) }, "heap growth between garbage collections in percent, or off"},
		{EnvMemoryLimit, "", "off", func(c *Config) any { return orOff(c.MemoryLimitBytes, NoMemoryLimit) }, "soft memory limit of the Go runtime, such as 1600MiB, or off"},
		{EnvMaxOwnerBytes, "max-owner-bytes", "1GiB", func(c *Config) any { return c.Sync.MaxOwnerBytes }, "sync: storage quota per owner, for events and chunks"},
		{EnvMaxEventsPerPush, "max-events-per-push", "1000", func(c *Config) any { return c.Sync.MaxEventsPerPush }, "sync: maximum events in a push"},
		{EnvMaxEventBytes, "max-event-bytes", "256KiB", func(c *Config) any { return c.Sync.MaxEventBytes }, "sync: maximum size of an event"},
		{EnvMaxBlobBytes, "max-blob-bytes", "1025KiB", func(c *Config) any { return c.Sync.MaxBlobBytes }, "sync: maximum size of a blob chunk"},
		{EnvMaxEventsPerPull, "max-events-per-pull", "1000", func(c *Config) any { return c.Sync.MaxEventsPerPull }, "sync: maximum events in a page"},
		{EnvDefaultPerPull, "default-events-per-pull", "500", func(c *Config) any { return c.Sync.DefaultEventsPerPull }, "sync: events in a page if the request sets no limit"},
		{EnvMaxPullBytes, "max-pull-bytes", "8MiB", func(c *Config) any { return c.Sync.MaxPullBytes }, "sync: size after which a page ends"},
		{EnvMaxStreams, "max-streams-per-compact", "1000", func(c *Config) any { return c.Sync.MaxStreamsPerCompact }, "sync: maximum streams in one POST /v1/streams/compact"},
		{EnvMaxTotalBytes, "max-total-bytes", "10GiB", func(c *Config) any { return c.Sync.MaxTotalBytes }, "sync: storage quota for all owners together; 0 means no limit"},
		{EnvMaxOwners, "max-owners", "10000", func(c *Config) any { return c.Sync.MaxOwners }, "sync: maximum owners, including closed ones; 0 means no limit"},
		{EnvWritesDisabled, "writes-disabled", "0", func(c *Config) any { return c.Sync.WritesDisabled }, "sync: 1 refuses pushes and uploads with 503; other requests still work"},
		{EnvCompaction, "compaction-interval-ms", "6h", func(c *Config) any { return c.Sync.CompactionInterval.Milliseconds() }, "sync: time between compactions; 0 turns them off"},
		{EnvBasePaths, "sync-base-paths", "none", func(c *Config) any { return c.Sync.BasePaths }, "sync: comma-separated path prefixes to serve besides the root, such as /v2"},
		{EnvSeqFloor, "seq-floor", "clock", func(c *Config) any { return c.Sync.SeqFloor }, "sync: where event numbers start: clock, auto (a new store counts from 1) or a number"},
		{EnvSynchronous, "sqlite-synchronous", "FULL", func(c *Config) any { return c.Sync.Synchronous }, "sync: durability of commits: OFF, NORMAL, FULL or EXTRA; below FULL, a power cut can lose acknowledged events"},
		{EnvSyncAdmin, "", "none", func(c *Config) any { return c.SyncAdminToken }, "sync: bearer token that enables POST /v1/admin/compact"},
		{EnvRegistration, "sync-registration", "anyone, or token if one is set", func(c *Config) any { return c.Sync.Registration }, "sync: who may register an owner: anyone, token or nobody"},
		{EnvRegistrationToken, "", "none", func(c *Config) any { return c.SyncRegistrationToken }, "sync: token that new owners need, as /register/TOKEN at the end of the relay's URL"},
		{EnvRegistrationRate, "sync-registrations-per-hour", "0", func(c *Config) any { return c.Sync.RegistrationsPerHour }, "sync: maximum new owners per hour per client address; 0 means no limit"},
		{EnvPushRate, "sync-pushes-per-minute", "0", func(c *Config) any { return c.Sync.PushesPerMinute }, "sync: maximum pushes per minute per client address; 0 means no limit"},
		{EnvUploadRate, "sync-uploads-per-minute", "0", func(c *Config) any { return c.Sync.UploadsPerMinute }, "sync: maximum chunk uploads per minute per client address; 0 means no limit"},
		{EnvReplayFrames, "firehose-replay-frames", "65536", func(c *Config) any { return c.Firehose.ReplayFrames }, "firehose: frames kept for replay; up to twice as many while a slow consumer needs them"},
		{EnvReplayBytes, "firehose-replay-bytes", "128MiB", func(c *Config) any { return c.Firehose.ReplayBytes }, "firehose: total size of the frames kept for replay; up to twice as much while a slow consumer needs them"},
		{EnvSyncInterval, "firehose-sync-interval-ms", "100ms", func(c *Config) any { return c.Firehose.SyncInterval.Milliseconds() }, "firehose: interval between syncs of an in-process producer's log; no effect on publishing over HTTP"},
		{EnvFirehoseFloor, "firehose-seq-floor", "clock", firehoseFloor, "firehose: where frame numbers start: clock, auto (a new relay counts from 1) or a number"},
		{EnvSeqReserve, "firehose-seq-reserve", "65536", func(c *Config) any { return c.Firehose.Reserve }, "firehose: sequence numbers reserved per durable write"},
		{EnvMaxConsumers, "firehose-max-consumers", "1000", func(c *Config) any { return c.Firehose.MaxConsumers }, "firehose: maximum connected consumers; further ones get 429"},
		{EnvWriteTimeout, "firehose-write-timeout-ms", "30s", func(c *Config) any { return c.Firehose.WriteTimeout.Milliseconds() }, "firehose: disconnect a consumer that reads none of its pending frames for this long"},
		{EnvPing, "firehose-ping-ms", "30s", func(c *Config) any { return c.Firehose.PingInterval.Milliseconds() }, "firehose: send a ping after this long without a write; two unanswered pings end the connection"},
		{EnvMaxFrameBytes, "firehose-max-frame-bytes", "5MB", func(c *Config) any { return c.Firehose.MaxFrameBytes }, "firehose: maximum size of a frame, received or sent"},
		{EnvServerHeader, "firehose-server-header", "automatic", func(c *Config) any { return c.Firehose.Server }, "firehose: value of the Server header; the default contains atproto-relay only if there are upstream hosts"},
		{EnvPublishToken, "", "none", func(c *Config) any { return c.FirehosePublishToken }, "firehose: bearer token that enables the producer's routes, such as POST /firehose/publish"},
		{EnvFrameRate, "firehose-frames-per-second", "0", func(c *Config) any { return c.Firehose.FramesPerSecond }, "firehose: maximum published frames per second per client address; 0 means no limit"},
		{EnvUpstreams, "firehose-upstreams", "none", func(c *Config) any { return c.Firehose.Upstreams }, "firehose: comma-separated upstream hosts to follow: host, wss://host or ws://localhost:port"},
		{EnvCursorPersist, "firehose-cursor-persist-ms", "4s", func(c *Config) any { return c.Firehose.PersistInterval.Milliseconds() }, "firehose: time between saves of upstream cursors and revisions"},
		{EnvVerify, "firehose-verify", "structure", func(c *Config) any { return c.Firehose.Verify }, "firehose: how to check published and upstream commits: structure (their blocks) or off (only the framing)"},
		{EnvFirehoseAdmin, "", "none", func(c *Config) any { return c.FirehoseAdminToken }, "firehose: bearer token that enables the routes under /admin/firehose"},
		{EnvWaitForProducer, "firehose-wait-for-producer", "0", func(c *Config) any { return c.Firehose.WaitForProducer }, "firehose: 1 refuses consumers until the producer calls POST /firehose/listening; needs FIREHOSE_PUBLISH_TOKEN"},
		{EnvAEPWSPath, "aepws-path", "/aep", func(c *Config) any { return c.AEPWS.Path }, "aepws: path of the WebSocket"},
		{EnvAEPWSToken, "", "none", func(c *Config) any { return c.AEPWSToken }, "aepws: bearer token for this surface; if unset, the relay's tokens apply"},
		{EnvAEPWSOpen, "aepws-allow-open", "0", func(c *Config) any { return c.AEPWS.AllowOpen }, "aepws: 1 lets anyone read and publish without a token, even if the relay has one or is bound beyond loopback"},
		{EnvAEPWSMessage, "aepws-max-message-bytes", "1MiB", func(c *Config) any { return c.AEPWS.MaxMessageBytes }, "aepws: maximum size of a message, 1KiB to 4MiB; a larger one closes the connection with 1009"},
		{EnvAEPWSHeartbeat, "aepws-heartbeat-ms", "30s", func(c *Config) any { return c.AEPWS.Heartbeat.Milliseconds() }, "aepws: interval of pings and heartbeats, 1s to 5m, unless the client asks for another; 0 turns them off"},
		{EnvAEPWSOpenTimeout, "aepws-open-timeout-ms", "10s", func(c *Config) any { return c.AEPWS.OpenTimeout.Milliseconds() }, "aepws: time that a new connection has to open its session"},
		{EnvAEPWSConns, "aepws-max-connections", "10000", func(c *Config) any { return c.AEPWS.MaxConnections }, "aepws: maximum open connections; further ones get 503"},
		{EnvAEPWSRate, "aepws-events-per-second", "0", func(c *Config) any { return c.AEPWS.EventsPerSecond }, "aepws: maximum published events per second per client address; 0 means no limit"},
		{EnvRetentionEvents, "aepws-retention-events", "1000000", func(c *Config) any { return c.AEPWS.RetentionEvents }, "aepws: maximum events kept for replay"},
		{EnvRetentionAge, "aepws-retention-ms", "24h", func(c *Config) any { return c.AEPWS.RetentionAge.Milliseconds() }, "aepws: maximum age of the events kept for replay"},
		{EnvRetentionBytes, "aepws-retention-bytes", "1GiB", func(c *Config) any { return c.AEPWS.RetentionBytes }, "aepws: maximum total size of the events kept for replay"},
		{EnvAckTimeout, "aepws-ack-timeout-ms", "30s", func(c *Config) any { return c.AEPWS.AckTimeout.Milliseconds() }, "aepws: time that a subscriber has to acknowledge an event"},
		{EnvMaxAttempts, "aepws-max-attempts", "3", func(c *Config) any { return c.AEPWS.MaxAttempts }, "aepws: delivery attempts before an event becomes a dead letter, 1 to 10"},
		{EnvBackoff, "aepws-backoff-ms", "1s", func(c *Config) any { return c.AEPWS.Backoff.Milliseconds() }, "aepws: delay between the acknowledgement timeout and the first redelivery"},
		{EnvMultiplier, "aepws-backoff-multiplier", "2", func(c *Config) any { return c.AEPWS.BackoffMultiplier }, "aepws: factor by which the redelivery delay grows with each attempt"},
		{EnvMaxBackoff, "aepws-backoff-max-ms", "30s", func(c *Config) any { return c.AEPWS.MaxBackoff.Milliseconds() }, "aepws: maximum redelivery delay"},
		{EnvStrictTypes, "aepws-strict-types", "0", func(c *Config) any { return c.AEPWS.StrictTypes }, "aepws: 1 accepts only registered event types"},
		{EnvExtraTypes, "aepws-extra-types", "none", func(c *Config) any { return c.AEPWS.ExtraTypes }, "aepws: comma-separated event types to register besides the built-in ones"},
		{EnvFragments, "aepws-fragments", "accept", func(c *Config) any { return either(c.AEPWS.AcceptFragments, "accept", "refuse") }, "aepws: accept reassembles fragmented messages, which Chrome sends above 128KiB; refuse closes the connection"},
	}
}
