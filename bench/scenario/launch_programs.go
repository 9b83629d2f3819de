package scenario

import (
	"cmp"
	"fmt"
	"path/filepath"
)

// Options names the programs of Launch.
type Options struct{ Relay, Peers string }

// launchable is what Launch can start.
type launchable interface {
	command(o *Options, at site) (args, env []string)
}

func (sluiceTarget) command(o *Options, at site) (args, env []string) {
	env = []string{"AEP_HOST=127.0.0.1", fmt.Sprint("SLUICE_ADMIN=127.0.0.1:", at.admin), "AEP_MAX_SESSIONS=20000", "SLUICE_LOG_LEVEL=warn"}
	if at.cert == "" {
		env = append(env, fmt.Sprint("AEP_PORT=", at.port))
	} else {
		env = append(env, "AEP_PORT=0", fmt.Sprint("SLUICE_TLS_PORT=", at.port), "SLUICE_TLS_CERT="+at.cert, "SLUICE_TLS_KEY="+at.key)
	}
	return []string{o.Relay, "serve"}, env
}

// environ returns the variables that the peers' files read.
func (at site) environ() []string {
	return []string{fmt.Sprint("BENCH_PORT=", at.port), "BENCH_CERT=" + at.cert, "BENCH_KEY=" + at.key}
}

type (
	bunProgram        struct{ script string }
	natsProgram       struct{ config string }
	centrifugoProgram struct{ config string }
	redis             struct{ dir string }
)

func (b bunProgram) command(o *Options, at site) (args, env []string) {
	return []string{filepath.Join(o.Peers, "node_modules/.bin/bun"), filepath.Join(o.Peers, b.script)},
		append(at.environ(), "DO_NOT_TRACK=1")
}

func (n natsProgram) command(o *Options, at site) (args, env []string) {
	conf := "nats.conf"
	if at.cert != "" {
		conf = "nats-tls.conf"
	}
	return []string{filepath.Join(o.Peers, "nats-server"), "--config", filepath.Join(o.Peers, cmp.Or(n.config, conf))}, at.environ()
}

func (c centrifugoProgram) command(o *Options, at site) (args, env []string) {
	config := cmp.Or(c.config, "centrifugo.json")
	return []string{filepath.Join(o.Peers, "centrifugo"), "--config", filepath.Join(o.Peers, config)},
		// Centrifugo starts even without its file, so these do not depend on it.
		[]string{
			fmt.Sprint("CENTRIFUGO_HTTP_SERVER_PORT=", at.port), "CENTRIFUGO_HTTP_SERVER_ADDRESS=127.0.0.1",
			"CENTRIFUGO_USAGE_STATS_DISABLED=true", fmt.Sprint("CENTRIFUGO_HTTP_SERVER_TLS_ENABLED=", at.cert != ""),
			"CENTRIFUGO_HTTP_SERVER_TLS_CERT_PEM=" + at.cert, "CENTRIFUGO_HTTP_SERVER_TLS_KEY_PEM=" + at.key,
		}
}

func (r redis) command(_ *Options, at site) (args, env []string) {
	return []string{"redis-server", "--bind", "127.0.0.1", "--port", fmt.Sprint(at.port), "--dir", r.dir, "--save", ""}, nil
}

// jetStream is the NATS server that holds a cluster's log.
type jetStream struct{ program, dir string }

func (j jetStream) command(_ *Options, at site) (args, env []string) {
	return []string{j.program, "--jetstream", "--store_dir", j.dir, "--addr", "127.0.0.1", "--port", fmt.Sprint(at.port)}, nil
}
