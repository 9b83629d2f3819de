package config

import (
	"cmp"
	"errors"
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/sluice-relay/sluice/internal/lib/units"
)

// Names of the variables for durable history and clusters.
const (
	EnvHistory         = "SLUICE_HISTORY"
	EnvHistoryAge      = "SLUICE_HISTORY_AGE"
	EnvHistorySync     = "SLUICE_HISTORY_SYNC"
	EnvCluster         = "SLUICE_CLUSTER"
	EnvClusterName     = "SLUICE_CLUSTER_NAME"
	EnvClusterReplicas = "SLUICE_CLUSTER_REPLICAS"
	EnvClusterUser     = "SLUICE_CLUSTER_USER"
	EnvClusterPassword = "SLUICE_CLUSTER_PASSWORD" // the name of the variable, not a password
	EnvClusterToken    = "SLUICE_CLUSTER_TOKEN"    // the name of the variable, not a token
	EnvClusterCreds    = "SLUICE_CLUSTER_CREDS"
	EnvClusterCA       = "SLUICE_CLUSTER_CA"
	EnvClusterCert     = "SLUICE_CLUSTER_CERT"
	EnvClusterKey      = "SLUICE_CLUSTER_KEY"
)

const (
	// minHistoryBytes catches a missing unit, or a 1 that was meant as "on".
	minHistoryBytes     = 1 << 20
	defaultClusterBytes = 1 << 30
	defaultHistoryAge   = 7 * 24 * time.Hour
	// minHistoryAge outlasts a failover, during which a batch must stay in the log.
	minHistoryAge      = time.Minute
	defaultClusterName = "sluice"
	maxReplicas        = 5 // JetStream's limit
)

// clusterName matches what is valid both in a subject and as a stream's name.
var clusterName = regexp.MustCompile(`^[\w-]{1,32}$`)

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
	Replicas int // 0 means 3 if NATS is clustered, otherwise 1

	User            string
	Password, Token Secret
	CredsFile       string

	CAFile, CertFile, KeyFile string
}

// Enabled reports whether the relay is a node of a cluster.
func (c Cluster) Enabled() bool { return len(c.Servers) > 0 }

func (r *reader) history(clustered bool) History {
	h := History{
		MaxBytes: r.bytes(EnvHistory, 0, 0),
		MaxAge:   r.duration(EnvHistoryAge, defaultHistoryAge, minHistoryAge, maxRetentionAge),
		Sync:     r.choice(EnvHistorySync, "on", "off") == "on",
	}
	switch s := r.text(EnvHistory); {
	case clustered && s == "":
		h.MaxBytes = defaultClusterBytes
	case (clustered || h.Enabled()) && h.MaxBytes < minHistoryBytes:
		r.fail(EnvHistory, fmt.Errorf("%s is %w: at least %s", quote(s), ErrRange, units.FormatSize(minHistoryBytes)))
	}
	return h
}

func (r *reader) cluster() Cluster {
	c := Cluster{
		Servers:   r.natsServers(EnvCluster),
		Name:      cmp.Or(r.text(EnvClusterName), defaultClusterName),
		Replicas:  r.number(EnvClusterReplicas, 0, 0, maxReplicas),
		User:      r.text(EnvClusterUser),
		Password:  NewSecret(r.text(EnvClusterPassword)),
		Token:     NewSecret(r.text(EnvClusterToken)),
		CredsFile: r.path(EnvClusterCreds),
		CAFile:    r.path(EnvClusterCA),
		CertFile:  r.path(EnvClusterCert),
		KeyFile:   r.path(EnvClusterKey),
	}
	switch why := unusablePath(c.User, maxPathBytes); {
	case why != "":
		r.fail(EnvClusterUser, errors.New(why))
	case !clusterName.MatchString(c.Name):
		r.fail(EnvClusterName, fmt.Errorf("%s is not 1 to 32 letters, digits, hyphens and underscores", quote(c.Name)))
	case c.Enabled() && c.Password.IsSet() && c.User == "":
		r.fail(EnvClusterPassword, errors.New("needs "+EnvClusterUser))
	case c.CertFile != "" && c.KeyFile == "":
		r.fail(EnvClusterCert, errors.New("needs "+EnvClusterKey))
	case c.KeyFile != "" && c.CertFile == "":
		r.fail(EnvClusterKey, errors.New("needs "+EnvClusterCert))
	}
	return c
}

// natsServers reads a list of servers. An entry without a scheme has that of
// the entry before it, so that tls://a,b never reaches b in plain text.
func (r *reader) natsServers(env string) (servers []string) {
	s := r.text(env)
	if s == "" {
		return nil
	}
	if strings.Contains(s, "@") { // never quoted
		r.fail(env, fmt.Errorf("must not contain credentials: set %s and %s, or %s", EnvClusterUser, EnvClusterPassword, EnvClusterToken))
		return nil
	}
	scheme := "nats"
	for entry := range strings.SplitSeq(s, ",") {
		addr := strings.TrimSpace(entry)
		if before, after, ok := strings.Cut(addr, "://"); ok {
			scheme, addr = before, after
		}
		if !slices.Contains([]string{"nats", "tls"}, scheme) || !validServer(addr) {
			r.fail(env, fmt.Errorf("%s is not a NATS server such as nats://host:4222 or tls://host:4222", quote(entry)))
		}
		servers = append(servers, scheme+"://"+addr)
	}
	return servers
}

// validServer reports whether addr is a host with an optional port.
func validServer(addr string) bool {
	u, err := url.Parse("//" + addr)
	if err != nil || u.Host != addr {
		return false
	}
	_, err = bindHost(u.Hostname())
	return err == nil && (u.Port() == "" || validPort(u.Port()))
}
