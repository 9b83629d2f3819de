package server

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"net/url"
	"os"
	"os/exec"
	"strings"
	"sync"
	"time"
)

// Distance makes a server's surroundings as slow as they are in a cloud.
type Distance struct {
	// Sync is added to each fsync and fdatasync, also of the servers beside it. It needs strace.
	Sync time.Duration

	// NATS is the round trip to a relay's NATS. A relay that has a history and names no cluster
	// gets a NATS server of its own, which syncs each write.
	NATS time.Duration

	// Link lies between the server's Addr and its clients. Its admin listener and the servers
	// beside it stay near. The process must have called Isolate.
	Link Link
}

// String describes the distance, and is empty without any.
func (d Distance) String() string {
	var parts []string
	if d.Sync > 0 {
		parts = append(parts, fmt.Sprintf("a sync takes %v more", d.Sync))
	}
	if d.NATS > 0 {
		parts = append(parts, fmt.Sprintf("the relay's history is in a NATS %v away", d.NATS))
	}
	if d.Link != (Link{}) {
		parts = append(parts, "the clients have the "+d.Link.String())
	}
	return strings.Join(parts, "; ")
}

// or fills the parts that d does not set from other.
func (d Distance) or(other Distance) Distance {
	return Distance{Sync: cmp.Or(d.Sync, other.Sync), NATS: cmp.Or(d.NATS, other.NATS), Link: cmp.Or(d.Link, other.Link)}
}

// tryStrace fails if strace is missing, or may not trace here.
var tryStrace = sync.OnceValue(func() error {
	return runTool("strace", "-f", "-qq", "--seccomp-bpf", "-o", os.DevNull, "-e", "trace=fsync", "true")
})

// runTool runs a program of the system. Any failure is ErrUnavailable.
func runTool(name string, args ...string) error {
	if out, err := exec.Command(name, args...).CombinedOutput(); err != nil {
		return fmt.Errorf("%w: %s: %w", ErrUnavailable, strings.TrimSpace(fmt.Sprintf("%s %s", name, out)), err)
	}
	return nil
}

// slowSyncs changes the server's command line.
func (s *Server) slowSyncs() error {
	if s.distance.Sync == 0 {
		return nil
	}
	if _, err := exec.LookPath(s.args[0]); err != nil {
		return fmt.Errorf("%w: %s is not installed", ErrUnavailable, s.args[0])
	}
	// With -D the server stays our child, so its CPU clock and its signals are the usual ones.
	// The filter lets all other system calls run at full speed.
	s.args = append([]string{
		"strace", "-D", "-f", "-qq", "--seccomp-bpf", "-o", os.DevNull, "-e", "trace=fsync,fdatasync", "-e", "signal=none",
		"-e", fmt.Sprint("inject=fsync,fdatasync:delay_exit=", s.distance.Sync.Microseconds()),
	}, s.args...)
	return tryStrace()
}

// moveNATSAway changes a relay's variables, so that it reaches each NATS server through a proxy.
func (s *Server) moveNATSAway(ctx context.Context) error {
	cluster := s.Setting("SLUICE_CLUSTER")
	hasHistory := cluster != "" || cmp.Or(s.Setting("SLUICE_HISTORY"), "0") != "0"
	if s.distance.NATS == 0 || !s.Spec.Program.isRelay || !hasHistory {
		return nil
	}
	if cluster == "" {
		nats, err := s.StartBeside(ctx, Spec{Name: "nats", Program: SyncingJetStream("")}, false)
		if err != nil {
			return err
		}
		cluster = nats.Addr
	}
	var proxies []string
	scheme := "nats"
	for member := range strings.SplitSeq(cluster, ",") {
		member = strings.TrimSpace(member)
		if !strings.Contains(member, "://") {
			member = scheme + "://" + member
		}
		u, err := url.Parse(member)
		if err != nil {
			return fmt.Errorf("SLUICE_CLUSTER has a bad URL at position %d", len(proxies)+1) // it may hold a password
		}
		proxy, err := startProxy(net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), "4222")), s.distance.NATS)
		if err != nil {
			return err
		}
		s.closers = append(s.closers, proxy.Close)
		scheme, u.Host = u.Scheme, proxy.Addr().String()
		proxies = append(proxies, u.String())
	}
	s.env = append(s.env, "SLUICE_CLUSTER="+strings.Join(proxies, ","))
	return nil
}
