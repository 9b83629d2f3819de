package usersload

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/sluice-relay/sluice/bench/server"
	"github.com/sluice-relay/sluice/internal/auth"
	"github.com/sluice-relay/sluice/internal/relay/config"
	"github.com/sluice-relay/sluice/internal/surface/service"
	"github.com/sluice-relay/sluice/internal/testrig/process"
)

const (
	relayName      = "sluice"
	noDelayName    = "sluice-no-delay"
	baseName       = "base"
	natsName       = "nats"
	centrifugoName = "centrifugo"

	// tokenFile, in a relay's directory, has a token that may observe and publish.
	tokenFile = "bench.token"
	// upToken is that token for the settings of up.
	upToken = "a-token-for-the-benchmark"
)

// servers returns each build of the relay as that function sets it up, and the peers.
func (u Users) servers(relay func(path string) server.Spec) []server.Spec {
	specs := []server.Spec{relay(u.Relay)}
	if u.Base != "" {
		specs = append(specs, relay(u.Base).Named(baseName))
	}
	nats := server.Spec{Name: natsName, Title: "NATS", Color: server.NATSColor, Program: server.NATS("nats-users.conf"), TLS: true}
	return append(specs, nats, centrifugoServer())
}

func centrifugoServer() server.Spec {
	return server.Spec{
		Name: centrifugoName, Title: "Centrifugo", Color: server.CentrifugoColor, Program: server.Centrifugo("centrifugo.json"), TLS: true,
		Env: []string{fmt.Sprint("CENTRIFUGO_WEBSOCKET_MESSAGE_SIZE_LIMIT=", 2<<20), fmt.Sprint("CENTRIFUGO_CLIENT_QUEUE_MAX_SIZE=", 16<<20)},
	}
}

// initRelay runs on the files that its own init and invite write.
func initRelay(path string) server.Spec {
	return relayWith(path, func(s *server.Server) (map[string]string, string, error) {
		// Below --root, the server's certificate is in "/".
		setUp := []string{"init", "--root", s.Dir, "--domain", "127.0.0.1", "--tls-cert", "/cert.pem", "--tls-key", "/key.pem"}
		if out, err := process.Command(path, setUp).CombinedOutput(); err != nil {
			return nil, "", fmt.Errorf("init: %w: %s", err, out)
		}
		out, err := process.Command(path, []string{"invite", "alice", "--root", s.Dir, "--fleet", "blue", "--may", "observe,publish"}).Output()
		if err != nil {
			return nil, "", fmt.Errorf("invite: %w", err)
		}
		invitation, badInvitation := auth.ParseInvitation(string(out))
		text, unread := os.ReadFile(filepath.Join(s.Dir, service.Dir, "team.env"))
		variables, err := service.ParseEnvironment(string(text))
		for name, value := range variables {
			if filepath.IsAbs(value) {
				variables[name] = filepath.Join(s.Dir, value)
			}
		}
		return variables, invitation.Token, errors.Join(badInvitation, unread, err)
	})
}

// upRelay has the settings of up. That command cannot run it, because it has no TLS.
func upRelay(path string) server.Spec {
	return relayWith(path, func(s *server.Server) (map[string]string, string, error) {
		access := filepath.Join(s.Dir, "access.toml")
		grant := fmt.Appendf(nil, "[[grant]]\nname = 'you'\ntoken_sha256 = '%x'\nmay = ['observe', 'publish']\n", sha256.Sum256([]byte(upToken)))
		return config.Up(access, filepath.Join(s.Dir, "data")), upToken, os.WriteFile(access, grant, 0o600)
	})
}

// relayWith gives a relay TLS and the variables of setUp, but leaves its ports to the launcher.
func relayWith(path string, setUp func(*server.Server) (variables map[string]string, token string, err error)) server.Spec {
	spec := server.Sluice()
	spec.Program, spec.TLS = server.Relay(path), true
	spec.Prepare = func(_ context.Context, s *server.Server) (env []string, _ error) {
		variables, token, err := setUp(s)
		if err != nil {
			return nil, err
		}
		if variables[config.EnvDomain] != "" { // no build may order a real certificate
			variables["SLUICE_ACME_DIRECTORY"] = "https://" + s.Addr
		}
		for name, value := range variables {
			if !strings.HasSuffix(name, "_PORT") && name != "SLUICE_ADMIN" {
				env = append(env, name+"="+value)
			}
		}
		return env, os.WriteFile(filepath.Join(s.Dir, tokenFile), []byte(token), 0o600)
	}
	return spec
}
