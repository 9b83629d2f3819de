package scenario

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

const behindNginx = "sluice+nginx"

// proxiedTarget is the relay on a Unix socket behind nginx, which terminates TLS.
// It needs Scenario.TLS. CPU time and memory are those of both processes.
type proxiedTarget struct{ sluiceTarget }

func (at site) socket() string { return filepath.Join(at.dir, "relay.sock") }

func (p proxiedTarget) command(o *Options, at site) (args, env []string) {
	args, env = p.sluiceTarget.command(o, site{admin: at.admin})
	return args, append(env, "AEP_HOST=unix:"+at.socket(), "SLUICE_TRUSTED_PROXIES=unix")
}

// startProxy starts nginx in front of s and waits for both.
func (proxiedTarget) startProxy(ctx context.Context, o *Options, at site, s *launched) error {
	shipped, err := os.ReadFile(o.NginxConf)
	if err != nil {
		return err
	}
	conf, err := nginxConf(string(shipped), at)
	if err != nil {
		return fmt.Errorf("%s: %w", o.NginxConf, err)
	}
	if err := os.WriteFile(filepath.Join(at.dir, "nginx.conf"), []byte(conf), 0o600); err != nil {
		return err
	}
	if err := s.await(ctx, "unix", at.socket()); err != nil {
		return err
	}
	s.front = new(launched)
	if err := s.front.spawn([]string{"nginx", "-e", "stderr", "-p", at.dir, "-c", "nginx.conf"}, nil); err != nil {
		return err
	}
	return s.front.await(ctx, "tcp", s.addr)
}

// nginxMain runs nginx as one process, so that one CPU clock covers it.
const nginxMain = `daemon off;
master_process off;
pid nginx.pid;
events { worker_connections 16384; }
http {
client_body_temp_path body; proxy_temp_path proxy;
fastcgi_temp_path fastcgi; uwsgi_temp_path uwsgi; scgi_temp_path scgi;
access_log off;
%s}
`

// nginxConf changes only the addresses and paths of the shipped file.
func nginxConf(shipped string, at site) (string, error) {
	for _, r := range [][2]string{
		{"server 127.0.0.1:8787", "server unix:" + at.socket()},
		{"listen 443", fmt.Sprint("listen 127.0.0.1:", at.port)},
		{"listen [::]:443", "# listen [::]:443"},
		{"/etc/ssl/sluice", at.dir},
		{"/var/log/nginx", at.dir},
	} {
		if !strings.Contains(shipped, r[0]) {
			return "", fmt.Errorf("%q is missing", r[0])
		}
		shipped = strings.ReplaceAll(shipped, r[0], r[1])
	}
	return fmt.Sprintf(nginxMain, shipped), nil
}
