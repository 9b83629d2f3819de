package server

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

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

// BehindNginx is nginx, which terminates TLS, with the relay behind it on a Unix socket. conf is
// the path of docs/deploy/nginx.conf. It needs Spec.TLS. Both processes count.
func BehindNginx(conf string) Program {
	return Program{hasRelay: true, command: func(ctx context.Context, s *Server) (args, env []string, err error) {
		socket := filepath.Join(s.Dir, "relay.sock")
		shipped, err := os.ReadFile(conf)
		if err != nil {
			return nil, nil, err
		}
		text, err := nginxConf(string(shipped), socket, s.Addr, s.Dir)
		if err != nil {
			return nil, nil, fmt.Errorf("%s: %w", conf, err)
		}
		if err := os.WriteFile(filepath.Join(s.Dir, "nginx.conf"), []byte(text), 0o600); err != nil {
			return nil, nil, err
		}
		relay := Sluice(s.Spec.Env...)
		relay.Pinned = []string{"AEP_HOST=unix:" + socket, "SLUICE_TRUSTED_PROXIES=unix"}
		_, err = s.StartBeside(ctx, relay, true)
		return []string{"nginx", "-e", "stderr", "-p", s.Dir, "-c", "nginx.conf"}, nil, err
	}}
}

// nginxConf changes only the addresses and paths of the shipped file.
func nginxConf(shipped, socket, addr, dir string) (string, error) {
	for _, r := range [][2]string{
		{"server 127.0.0.1:8787", "server unix:" + socket},
		{"listen 443", "listen " + addr},
		{"listen [::]:443", "# listen [::]:443"},
		{"/etc/ssl/sluice", dir},
		{"/var/log/nginx", dir},
	} {
		if !strings.Contains(shipped, r[0]) {
			return "", fmt.Errorf("%q is missing", r[0])
		}
		shipped = strings.ReplaceAll(shipped, r[0], r[1])
	}
	return fmt.Sprintf(nginxMain, shipped), nil
}
