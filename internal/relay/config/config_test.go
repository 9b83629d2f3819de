package config

import (
	"errors"
	"log/slog"
	"math"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/aep"
	"github.com/sluice-relay/sluice/internal/aep/keeper"
	"github.com/sluice-relay/sluice/internal/aepws"
	"github.com/sluice-relay/sluice/internal/firehose"
	"github.com/sluice-relay/sluice/internal/surface/settings"
	"github.com/sluice-relay/sluice/internal/sync"

	"github.com/sluice-relay/sluice/engine/fanout"
	"github.com/sluice-relay/sluice/internal/aepws/aepwsserver"
	"github.com/sluice-relay/sluice/internal/firehose/firehoseserver"
	"github.com/sluice-relay/sluice/internal/lib/limit"
	"github.com/sluice-relay/sluice/internal/sync/syncserver"
)

// Either of these lets a relay serve other hosts.
const (
	longToken = "AEP_TOKEN=0123456789abcdef"
	open      = "AEP_ALLOW_OPEN=1"
)

// env makes a lookup function of NAME=value texts.
func env(pairs ...string) func(string) (string, bool) {
	m := map[string]string{}
	for _, pair := range pairs {
		name, value, _ := strings.Cut(pair, "=")
		m[name] = value
	}
	return func(name string) (string, bool) {
		value, ok := m[name]
		return value, ok
	}
}

// flat is a Config with its modules' settings beside its own.
type flat struct {
	Config
	aep.Module
	Sync                                     syncserver.Config
	SyncAdminToken                           settings.Secret
	Firehose                                 firehoseserver.Settings
	FirehosePublishToken, FirehoseAdminToken settings.Secret
	AEPWS                                    aepwsserver.Settings
	AEPWSToken                               settings.Secret
}

func flatten(c Config) flat {
	w, s, f := c.Modules[1].(*aepws.Module), c.Modules[2].(*sync.Module), c.Modules[3].(*firehose.Module)
	return flat{c, *c.Modules[0].(*aep.Module), s.Config, s.AdminToken, f.Settings, f.PublishToken, f.AdminToken, w.Settings, w.Token}
}

// values returns f without what is derived from its values.
func (f flat) values() flat {
	f.Modules, f.variables, f.AnyToken = nil, nil, false
	return f
}

// mustRead reads a configuration that has to be valid.
func mustRead(t *testing.T, pairs ...string) flat {
	t.Helper()
	c, err := FromEnv(env(pairs...))
	if err != nil {
		t.Fatalf("%q: %v", pairs, err)
	}
	return flatten(c)
}

// R10: the defaults of the contract.
func TestDefaults(t *testing.T) {
	want := flat{
		Config: Config{
			Surfaces: []string{"aep", "aepws", "sync", "firehose"}, Data: "sluice-data",
			Port: 8787, BufferEvents: 10_000, BufferBytes: 1 << 30, WantedBufferBytes: 1 << 30, MaxSessions: 500,
			Admin: "127.0.0.1:8788", IdleTimeout: 620 * time.Second, LogFormat: "text", LogLevel: slog.LevelInfo,
			SendBufferBytes: 262_144, Compress: fanout.CompressAuto, GCPercent: 100, MemoryLimitBytes: NoMemoryLimit,
		},
		Module: aep.Module{
			MaxBodyBytes: 16_777_216, MaxExportBytes: 64 << 20, Board: true, Push: true, Pace: true, UsageDays: 400, MaxBatchEvents: 10_000, MaxFrom: 500, WatchTick: time.Second,
			Questions: keeper.Config{BudgetBytes: 1 << 30, Retention: 190 * 24 * time.Hour},
			History:   aep.History{MaxAge: 7 * 24 * time.Hour, Sync: true}, Cluster: aep.Cluster{Name: "sluice"},
		},
		Sync: syncserver.DefaultConfig(), Firehose: firehoseserver.DefaultSettings(), AEPWS: aepwsserver.DefaultSettings(),
	}
	wantValues(t, mustRead(t), want, "for a new setting, add its default to want in this test")
	if t.Failed() {
		return
	}
	var empty []string // R11: set but empty is unset
	for _, v := range Variables() {
		empty = append(empty, v.Env+"=")
	}
	wantValues(t, mustRead(t, empty...), want, "an empty variable must count as unset")
}

func TestEveryVariableIsRead(t *testing.T) {
	got := mustRead(t,
		"AEP_PORT=0", "AEP_HOST=relay.lan", "AEP_ORIGINS=https://dash.example, http://host:8080",
		longToken, open, "AEP_BUFFER=1", "AEP_MAX_SESSIONS=2", "AEP_MAX_BODY=3", "AEP_MAX_BATCH=4", "SLUICE_MAX_EXPORT=33",
		"AEP_MAX_FROM=5", "SLUICE_BOARD=off", "SLUICE_PACE=off", "SLUICE_PUSH=off", "SLUICE_USAGE_DAYS=18", "SLUICE_PUSH_HOSTS=Push.example", "AEP_BUFFER_BYTES=6", "SLUICE_MAX_CONNS=7", "SLUICE_LOOPS=8",
		"SLUICE_LOG_FORMAT=JSON", "SLUICE_LOG_LEVEL=Warn", "AEP_TOKEN_FILE=/run/tokens", "SLUICE_ADMIN=[::1]:9",
		"SLUICE_ACCESS=/run/access",
		"SLUICE_MAX_CONNS_PER_IP=6", "SLUICE_INGEST_RATE=10", "SLUICE_INGEST_BURST=11", "SLUICE_DRAIN=12s",
		"SLUICE_TRUSTED_PROXIES=10.1.2.3/8,::1", "SLUICE_ACCESS_LOG=On", "SLUICE_COMPRESS=on", "SLUICE_SEND_BUFFER=16384", "GOGC=13",
		"GOMEMLIMIT=14KiB", "SLUICE_PROFILE=edge", "SLUICE_SURFACES= Sync ,aep,AEPWS,sync,Firehose", "SLUICE_DATA=/srv/data",
		"SLUICE_SHUTDOWN_DELAY=15", "SLUICE_WATCH_TICK=17ms", "SLUICE_IDLE_TIMEOUT=16m",
		"MAX_OWNER_BYTES=1", "MAX_EVENTS_PER_PUSH=2", "MAX_EVENT_BYTES=3", "MAX_BLOB_BYTES=4", "MAX_EVENTS_PER_PULL=6",
		"DEFAULT_EVENTS_PER_PULL=5", "MAX_PULL_BYTES=7", "MAX_STREAMS_PER_COMPACT=8", "MAX_TOTAL_BYTES=9", "MAX_OWNERS=10",
		"WRITES_DISABLED=1", "COMPACTION_INTERVAL_MS=11", "SYNC_BASE_PATHS=/v2, /b", "SEQ_FLOOR=Clock",
		"SQLITE_SYNCHRONOUS=normal", "SYNC_ADMIN_TOKEN=adm1n-0123456789abcdef", "SYNC_REGISTRATION=Nobody",
		"SYNC_REGISTRATIONS_PER_HOUR=1", "SYNC_PUSHES_PER_MINUTE=2", "SYNC_UPLOADS_PER_MINUTE=3", "FIREHOSE_FRAMES_PER_SECOND=4",
		"FIREHOSE_REPLAY_FRAMES=1", "FIREHOSE_REPLAY_BYTES=2", "FIREHOSE_SYNC_INTERVAL_MS=3", "FIREHOSE_SEQ_FLOOR=4",
		"FIREHOSE_SEQ_RESERVE=5", "FIREHOSE_MAX_CONSUMERS=6", "FIREHOSE_WRITE_TIMEOUT_MS=7", "FIREHOSE_PING_MS=8",
		"FIREHOSE_MAX_FRAME_BYTES=1024", "FIREHOSE_SERVER_HEADER=x", "FIREHOSE_PUBLISH_TOKEN=p-0123456789abcdef",
		"FIREHOSE_UPSTREAMS=a.example, ws://localhost:2583", "FIREHOSE_CURSOR_PERSIST_MS=9", "FIREHOSE_VERIFY=OFF",
		"FIREHOSE_ADMIN_TOKEN=a-0123456789abcdef", "FIREHOSE_WAIT_FOR_PRODUCER=1",
		"AEPWS_PATH=/a/b", "AEPWS_TOKEN=w-0123456789abcdef", "AEPWS_ALLOW_OPEN=1", "AEPWS_MAX_MESSAGE_BYTES=1024", "AEPWS_HEARTBEAT_MS=0",
		"AEPWS_OPEN_TIMEOUT_MS=1", "AEPWS_MAX_CONNECTIONS=2", "AEPWS_RETENTION_EVENTS=3", "AEPWS_RETENTION_MS=4",
		"AEPWS_RETENTION_BYTES=5", "AEPWS_ACK_TIMEOUT_MS=6", "AEPWS_MAX_ATTEMPTS=7", "AEPWS_BACKOFF_MS=8",
		"AEPWS_BACKOFF_MULTIPLIER=1.5", "AEPWS_BACKOFF_MAX_MS=9", "AEPWS_STRICT_TYPES=1", "AEPWS_EXTRA_TYPES=a.b, c.d",
		"AEPWS_FRAGMENTS=Refuse",
	)
	if got.AEPWSToken.Reveal() != "w-0123456789abcdef" {
		t.Error("AEPWS_TOKEN lost")
	}
	got.AEPWSToken = settings.Secret{}
	if got.FirehosePublishToken.Reveal() != "p-0123456789abcdef" || got.FirehoseAdminToken.Reveal() != "a-0123456789abcdef" {
		t.Error("a token of the firehose is lost")
	}
	got.FirehosePublishToken, got.FirehoseAdminToken = settings.Secret{}, settings.Secret{}
	if got.SyncAdminToken.Reveal() != "adm1n-0123456789abcdef" {
		t.Error("SYNC_ADMIN_TOKEN lost")
	}
	got.SyncAdminToken = settings.Secret{}
	if got.Token.Reveal() != "0123456789abcdef" {
		t.Error("token lost")
	}
	got.Token = settings.Secret{}
	want := flat{
		Config: Config{
			Port: 0, Host: "relay.lan", AllowOpen: true, Origins: []string{"https://dash.example", "http://host:8080"},
			BufferEvents: 1, MaxSessions: 2, BufferBytes: 6, WantedBufferBytes: 6, OwnBufferBytes: true, OwnSoftLimit: true, OwnSendBuffer: true,
			MaxConns: 7, Loops: 8, LogFormat: "json", LogLevel: slog.LevelWarn, TokenFile: "/run/tokens", Admin: "[::1]:9",
			AccessFile:    "/run/access",
			MaxConnsPerIP: 6, Drain: 12 * time.Second,
			TrustedProxies: []string{"10.0.0.0/8", "::1"}, AccessLog: true, Compress: fanout.CompressOn, SendBufferBytes: 16384, GCPercent: 13, ownGCPercent: true,
			MemoryLimitBytes: 14 << 10, Profile: "edge", ShutdownDelay: 15 * time.Second, IdleTimeout: 16 * time.Minute,
			Surfaces: []string{"aep", "aepws", "sync", "firehose"}, Named: true, Data: "/srv/data", DataSet: true,
		},
		Module: aep.Module{
			PushHosts: []string{"push.example:443"}, UsageDays: 18,
			Questions:    keeper.Config{BudgetBytes: 1 << 30, Retention: 190 * 24 * time.Hour},
			MaxBodyBytes: 3, MaxExportBytes: 33, MaxBatchEvents: 4, MaxFrom: 5, WatchTick: 17 * time.Millisecond, IngestRate: 10, IngestBurst: 11,
			History: aep.History{MaxAge: 7 * 24 * time.Hour, Sync: true},
			Cluster: aep.Cluster{Name: "sluice"},
		},
		Sync: syncserver.Config{
			MaxOwnerBytes: 1, MaxEventsPerPush: 2, MaxEventBytes: 3, MaxBlobBytes: 4, MaxEventsPerPull: 6,
			DefaultEventsPerPull: 5, MaxPullBytes: 7, MaxStreamsPerCompact: 8, MaxTotalBytes: 9, MaxOwners: 10,
			WritesDisabled: true, CompactionInterval: 11 * time.Millisecond, BasePaths: []string{"/v2", "/b"},
			SeqFloor: "clock", Synchronous: "NORMAL",
			Registration: "nobody", RegistrationsPerHour: 1, PushesPerMinute: 2, UploadsPerMinute: 3,
		},
		Firehose: firehoseserver.Settings{
			ReplayFrames: 1, ReplayBytes: 2, SyncInterval: 3 * time.Millisecond, FloorMode: firehoseserver.FloorNumber, Floor: 4, FramesPerSecond: 4,
			Reserve: 5, MaxConsumers: 6, WriteTimeout: 7 * time.Millisecond, PingInterval: 8 * time.Millisecond,
			MaxFrameBytes: 1024, Server: "x", Upstreams: []string{"a.example", "ws://localhost:2583"},
			PersistInterval: 9 * time.Millisecond, Verify: "off", WaitForProducer: true,
		},
		AEPWS: aepwsserver.Settings{
			Path: "/a/b", AllowOpen: true, MaxMessageBytes: 1024, OpenTimeout: time.Millisecond, MaxConnections: 2,
			MaxSubscriptions: 64, RetentionEvents: 3, RetentionAge: 4 * time.Millisecond, RetentionBytes: 5,
			SendQueueEvents: 1024, WriteTimeout: 10 * time.Second, AckTimeout: 6 * time.Millisecond, MaxAttempts: 7,
			Backoff: 8 * time.Millisecond, BackoffMultiplier: 1.5, MaxBackoff: 9 * time.Millisecond, MaxUnacked: 1000,
			StrictTypes: true, ExtraTypes: []string{"a.b", "c.d"}, AcceptFragments: false,
		},
	}
	wantValues(t, got, want, "for a new setting, set its variable in this test, and add the value to want")
	if !mustRead(t, "AEP_ORIGINS=*").AnyOrigin {
		t.Error("AEP_ORIGINS=* is not any origin")
	}
}

// R10: AEP_MAX_FROM follows the effective AEP_MAX_SESSIONS.
func TestMaxFromFollowsSessions(t *testing.T) {
	f := func(want int, pairs ...string) {
		t.Helper()
		if got := mustRead(t, pairs...).MaxFrom; got != want {
			t.Errorf("%q: MaxFrom %d, want %d", pairs, got, want)
		}
	}
	f(500)
	f(7, "AEP_MAX_SESSIONS=7")
	f(7, "AEP_MAX_SESSIONS=7", "AEP_MAX_FROM=")
	f(0, "AEP_MAX_SESSIONS=7", "AEP_MAX_FROM=0")
	f(900, "AEP_MAX_SESSIONS=7", "AEP_MAX_FROM=900")
}

// R11: what is no plain decimal integer, too small or over 63 bits is an
// error of one line that names the variable. Also covers W29.
func TestNumberErrors(t *testing.T) {
	f := func(name, value string, want error) {
		t.Helper()
		_, err := FromEnv(env(name + "=" + value))
		checkError(t, name, value, err, want)
	}
	numbers := []struct {
		name  string
		least int
		most  uint64
	}{
		{EnvPort, 0, math.MaxUint16},
		{"AEP_BUFFER", 0, math.MaxInt64},
		{"AEP_MAX_SESSIONS", 1, math.MaxInt64},
		{"AEP_MAX_BODY", 1, math.MaxInt64},
		{"AEP_MAX_BATCH", 1, math.MaxInt64},
		{"AEP_MAX_FROM", 0, math.MaxInt64},
		{"AEP_BUFFER_BYTES", 0, math.MaxInt64},
		{EnvMaxConns, 0, math.MaxInt64},
		{"SLUICE_LOOPS", 0, MaxLoops},
		{"SLUICE_MAX_CONNS_PER_IP", 0, math.MaxInt64},
		{"SLUICE_INGEST_RATE", 0, limit.MaxRate},
		{"SLUICE_SEND_BUFFER", minSendBuffer, maxSendBuffer},
		{EnvGCPercent, 1, math.MaxInt32},
	}
	for _, n := range numbers {
		malformed := settings.ErrNotNumber
		if isSize(n.name) {
			malformed = settings.ErrSize
		}
		for _, bad := range []string{
			"x", " 5", "5 ", "+5", "-1", "-0", "5.0", "5e3", "0x10", "1_000", "1,000", "5\n", "\u0665", "10k", " ",
			strings.Repeat("x", 5000), "a\r\nb",
		} {
			f(n.name, bad, malformed)
		}
		f(n.name, strconv.FormatUint(n.most+1, 10), settings.ErrRange)
		f(n.name, "9223372036854775808", settings.ErrRange) // 2^63
		f(n.name, strings.Repeat("9", 400), settings.ErrRange)
		if n.least > 0 {
			f(n.name, strconv.Itoa(n.least-1), settings.ErrRange)
		}
		mustRead(t, n.name+"="+strconv.Itoa(n.least))
		mustRead(t, n.name+"="+strconv.FormatUint(n.most, 10))
		mustRead(t, n.name+"=0"+strconv.Itoa(max(n.least, 1)))
	}
}

// checkError wants one short line that names the variable.
func checkError(t *testing.T, name, value string, err, want error) {
	t.Helper()
	var ve *settings.VariableError
	if !errors.As(err, &ve) || ve.Env != name || !errors.Is(err, want) {
		t.Errorf("%s=%q: %v, want %v", name, value, err, want)
		return
	}
	text := err.Error()
	if !strings.HasPrefix(text, name+": ") || strings.ContainsAny(text, "\r\n") || len(text) > 300 {
		t.Errorf("%s=%q: not one short line with the name: %q", name, value, text)
	}
}

func TestHost(t *testing.T) {
	ok := func(value, want string) {
		t.Helper()
		if got := mustRead(t, open, "AEP_HOST="+value).Host; got != want {
			t.Errorf("AEP_HOST=%s: %q, want %q", value, got, want)
		}
	}
	ok("127.0.0.1", "127.0.0.1")
	ok("0.0.0.0", "0.0.0.0")
	ok("::", "::")
	ok("::1", "::1")
	ok("[::1]", "::1")
	ok("[2001:DB8::1]", "2001:db8::1")
	ok("fe80::1%eth0", "fe80::1%eth0")
	ok("localhost", "localhost")
	ok("relay-1.internal", "relay-1.internal")
	ok("my_relay", "my_relay")
	ok("relay.", "relay.")

	for _, bad := range []string{
		"*", " ", "a b", "127.0.0.1:8787", "relay:8787", "[::1]:8787", "[::1", "::1]", "[127.0.0.1]", "[relay]",
		"300.1.1.1", "1.2.3", "8787", "http://relay", "-a", "a-", "a..b", ".a", ".", "rel\nay", "fe80::1%a b",
		"fe80::1%a\n", "caf\u00e9",
		strings.Repeat("a", 64), strings.Repeat("a.", 127) + "aa", "[]", "Unix:/run/x",
	} {
		_, err := FromEnv(env("AEP_HOST=" + bad))
		checkError(t, "AEP_HOST", bad, err, settings.ErrHost)
	}
	_, err := FromEnv(env("AEP_HOST=relay:8787"))
	if !strings.Contains(err.Error(), EnvPort) {
		t.Errorf("no hint to %s: %v", EnvPort, err)
	}
}

func TestOtherErrors(t *testing.T) {
	f := func(name, value string, want error) {
		t.Helper()
		_, err := FromEnv(env(name + "=" + value))
		checkError(t, name, value, err, want)
	}
	f("SLUICE_IDLE_TIMEOUT", "0", settings.ErrRange)
	f("SLUICE_IDLE_TIMEOUT", "999ms", settings.ErrRange)
	f("SLUICE_IDLE_TIMEOUT", "25h", settings.ErrRange)
	f("SLUICE_DELAY", "250", settings.ErrRange) // R1022
	f("SLUICE_MIN_DELAY", "soon", settings.ErrDuration)
	f("SLUICE_WATCH_TICK", "0", settings.ErrRange)
	f("SLUICE_SHUTDOWN_DELAY", "11m", settings.ErrRange)
	f("SLUICE_SHUTDOWN_DELAY", "-1s", settings.ErrDuration)
	f("SLUICE_LOG_FORMAT", "xml", settings.ErrChoice)
	f("SLUICE_LOG_LEVEL", "trace", settings.ErrChoice)
	f("SLUICE_LOG_LEVEL", "info+1", settings.ErrChoice)
	f("SLUICE_ACCESS_LOG", "1", settings.ErrChoice)
	f(EnvProxies, "proxy.example", limit.ErrProxyEntry)
	f(EnvProxies, "10.0.0.1,fe80::1%eth0", limit.ErrProxyZone)
	f(settings.EnvTokenFile, "/a\nb", settings.ErrPath)
	f(settings.EnvTokenFile, "/a\x00b", settings.ErrPath)
	f(settings.EnvTokenFile, "/"+strings.Repeat("a", settings.MaxPathBytes), settings.ErrPath)
	_, err := FromEnv(env("AEP_ORIGINS=https://ok.example,dash.example/app"))
	if err == nil || !strings.HasPrefix(err.Error(), `AEP_ORIGINS: "dash.example/app" `) {
		t.Errorf("AEP_ORIGINS: %v", err)
	}
	// The first variable that is wrong is the one named.
	_, err = FromEnv(env("AEP_PORT=x", "AEP_BUFFER=x", "AEP_ORIGINS=x"))
	checkError(t, EnvPort, "x", err, settings.ErrNotNumber)
}

// A Unix socket is named by its absolute path, within what sun_path holds.
func TestHostUnix(t *testing.T) {
	for _, path := range []string{
		"/s", "/run/sluice/socket", "/a b", "/run/caf\u00e9", "/" + strings.Repeat("a", maxUnixPathBytes-1),
	} {
		c := mustRead(t, "AEP_HOST=unix:"+path, "AEP_PORT=1")
		if got := c.ListenAddrs(); !c.Unix() || !slices.Equal(got, []string{"unix:" + path}) {
			t.Errorf("%q: listens on %q", path, got)
		}
	}
	for _, bad := range []string{
		"", "s", "./s", "@abstract", "/", "/run/", "/a\nb", "/a\x00", "/a\x7f", "/a\u0085", "/\xff",
		"/" + strings.Repeat("a", maxUnixPathBytes), "//host/path/",
	} {
		_, err := FromEnv(env("AEP_HOST=unix:" + bad))
		checkError(t, "AEP_HOST", bad, err, settings.ErrPath)
	}
}

// R13: what is bound.
func TestListenAddrs(t *testing.T) {
	f := func(want string, loopback bool, pairs ...string) {
		t.Helper()
		c := mustRead(t, pairs...)
		if got := strings.Join(c.ListenAddrs(), " "); got != want {
			t.Errorf("%q: listens on %q, want %q", pairs, got, want)
		}
		if c.Loopback() != loopback {
			t.Errorf("%q: loopback %v", pairs, c.Loopback())
		}
		// R38: no name leads a browser to a Unix socket.
		if hostCheck := loopback && !strings.HasPrefix(want, "unix:"); c.HostCheck() != hostCheck {
			t.Errorf("%q: Host check %v", pairs, c.HostCheck())
		}
	}
	f("localhost:8787", true)
	f("localhost:0", true, "AEP_PORT=0")
	f("localhost:8787", true, "AEP_TOKEN=", "AEP_TOKEN_FILE=", "AEP_HOST=")
	f(":8787", false, longToken)
	f(":8787", false, "SLUICE_ACCESS=/run/access")
	f(":8787", false, "AEP_TOKEN_FILE=/run/tokens")
	f("0.0.0.0:8787", false, "AEP_HOST=0.0.0.0", "AEP_TOKEN_FILE=/run/tokens")
	f("unix:/run/s", true, "AEP_HOST=unix:/run/s", "AEP_PORT=7")
	f("unix:/run/s", true, "AEP_HOST=unix:/run/s", "AEP_TOKEN=t")
	f("0.0.0.0:8787", false, open, "AEP_HOST=0.0.0.0")
	f("0.0.0.0:8787", false, "AEP_HOST=0.0.0.0", longToken)
	f("[::]:8787", false, open, "AEP_HOST=::")
	f("[::1]:8787", true, "AEP_HOST=[::1]")
	f("127.0.0.1:1", true, "AEP_HOST=127.0.0.1", "AEP_TOKEN=t", "AEP_PORT=1")
	f("localhost:8787", true, "AEP_HOST=localhost")
	f("relay.lan:8787", false, open, "AEP_HOST=relay.lan")
}

// What is printed as a default is what an unset variable gives.
func TestVariablesMatchValues(t *testing.T) {
	c := mustRead(t)
	for _, v := range Variables() {
		pairs := []string{v.Env + "=" + v.Default}
		if v.Env == "AEP_MAX_BODY" { // set alone, it also limits exports (R2360)
			pairs = append(pairs, "SLUICE_MAX_EXPORT=64MiB")
		}
		if first := v.Default[0]; first >= '0' && first <= '9' && mustRead(t, pairs...).String() != c.String() {
			t.Errorf("%s: default is said to be %s and is %s", v.Env, v.Default, v.Value)
		}
		flagless := slices.Contains([]string{
			settings.EnvToken, "SYNC_ADMIN_TOKEN", "SYNC_REGISTRATION_TOKEN", "FIREHOSE_PUBLISH_TOKEN", "FIREHOSE_ADMIN_TOKEN", "AEPWS_TOKEN", EnvGCPercent, EnvMemoryLimit,
			"SLUICE_CLUSTER_PASSWORD", "SLUICE_CLUSTER_TOKEN",
		}, v.Env)
		if (v.Flag == "") != flagless {
			t.Errorf("%s: flag %q; secrets and Go's own have none, all others have one", v.Env, v.Flag)
		}
	}
}

func FuzzFromEnv(f *testing.F) {
	f.Add("8787", "[::1]", "https://a.example", "text", "127.0.0.1:1", "16384", "448MiB")
	f.Add("600", "localhost", "", "warn", "off", "16384", "off")
	f.Add("-1", "a:1", "*,x", "", "off", "off", "off")
	f.Add("600", "unix:/run/s", "", "on", ":0", "1", "9223372036854775807B")
	f.Fuzz(func(t *testing.T, number, host, list, word, admin, percent, memory string) {
		c, err := FromEnv(env("AEP_PORT="+number, "AEP_MAX_BODY="+number, "AEP_HOST="+host, "AEP_ORIGINS="+list,
			"SLUICE_LOG_LEVEL="+word, "SLUICE_ADMIN="+admin, "SLUICE_DRAIN="+number, "SLUICE_TRUSTED_PROXIES="+list,
			"SLUICE_INGEST_RATE="+number, "AEP_TOKEN_FILE="+host, "GOGC="+percent, "SLUICE_SEND_BUFFER="+percent,
			"GOMEMLIMIT="+memory))
		if err != nil {
			if strings.ContainsAny(err.Error(), "\r\n") {
				t.Errorf("more than one line: %q", err)
			}
			return
		}
		again, err := FromEnv(env(strings.Split(strings.ReplaceAll(c.String(), "=(unset)\n", "=\n"), "\n")...))
		// Where a value came from is not printed.
		again.DataSet = c.DataSet
		again.OwnSoftLimit, again.OwnBufferBytes = c.OwnSoftLimit, c.OwnBufferBytes
		again.OwnSendBuffer = c.OwnSendBuffer
		if err != nil || !reflect.DeepEqual(again, c) {
			t.Errorf("read back: %v, %v, want %v", again, err, c)
		}
	})
}
