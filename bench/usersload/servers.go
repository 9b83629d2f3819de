package usersload

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"

	"github.com/sluice-relay/sluice/bench/server"
	"github.com/sluice-relay/sluice/internal/auth"
	"github.com/sluice-relay/sluice/internal/relay/config"
	"github.com/sluice-relay/sluice/internal/testrig/process"
)

const (
	relayName      = "sluice"
	noDelayName    = "sluice-no-delay"
	baseName       = "base"
	natsName       = "nats"
	centrifugoName = "centrifugo"

	// envSync is the sync_interval of a NATS with JetStream.
	envSync = "BENCH_SYNC"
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
	return append(specs, natsServer(), centrifugoServer())
}

func natsServer() server.Spec {
	return server.Spec{Name: natsName, Title: "NATS", Color: server.NATSColor, Program: server.NATS("nats-users.conf"), TLS: true}
}

func jetStreamServer(syncInterval string) server.Spec {
	spec := natsServer()
	spec.Program = server.NATS("nats-stream.conf")
	spec.Env = []string{envSync + "=" + strconv.Quote(syncInterval)} // NATS parses the value
	return spec
}

func centrifugoServer() server.Spec {
	return server.Spec{
		Name: centrifugoName, Title: "Centrifugo", Color: server.CentrifugoColor, Program: server.Centrifugo("centrifugo.json"), TLS: true,
		Env: []string{fmt.Sprint("CENTRIFUGO_WEBSOCKET_MESSAGE_SIZE_LIMIT=", 2<<20), fmt.Sprint("CENTRIFUGO_CLIENT_QUEUE_MAX_SIZE=", 16<<20)},
	}
}

// initRelay runs on the files that its own init and invite write.
func initRelay(path string) server.Spec {
	return server.AfterInit(path, func(s *server.Server, _ string) error {
		out, err := process.Command(path, []string{"invite", "alice", "--root", s.Dir, "--fleet", "blue", "--may", "observe,publish"}).Output()
		if err != nil {
			return fmt.Errorf("invite: %w", err)
		}
		invitation, err := auth.ParseInvitation(string(out))
		if err != nil {
			return err
		}
		return writeToken(s, invitation.Token)
	})
}

// upRelay has the settings of up. That command cannot run it, because it has no TLS.
func upRelay(path string) server.Spec {
	return server.WithSettings(path, func(s *server.Server) (map[string]string, error) {
		access := filepath.Join(s.Dir, "access.toml")
		grant := fmt.Appendf(nil, "[[grant]]\nname = 'you'\ntoken_sha256 = '%x'\nmay = ['observe', 'publish']\n", sha256.Sum256([]byte(upToken)))
		err := errors.Join(os.WriteFile(access, grant, 0o600), writeToken(s, upToken))
		return config.Up(access, filepath.Join(s.Dir, "data")), err
	})
}

func writeToken(s *server.Server, token string) error {
	return os.WriteFile(filepath.Join(s.Dir, tokenFile), []byte(token), 0o600)
}
