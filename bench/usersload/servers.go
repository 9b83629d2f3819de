package usersload

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"

	"github.com/sluice-relay/sluice/bench/server"
	"github.com/sluice-relay/sluice/internal/auth"
	"github.com/sluice-relay/sluice/internal/testrig/process"
)

const (
	natsName       = "nats"
	centrifugoName = "centrifugo"

	// envSync is the sync_interval of a NATS with JetStream.
	envSync = "BENCH_SYNC"
	// tokenFile, in a relay's directory, has a token that may observe and publish.
	tokenFile = "bench.token"
)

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
		return os.WriteFile(filepath.Join(s.Dir, tokenFile), []byte(invitation.Token), 0o600)
	})
}
