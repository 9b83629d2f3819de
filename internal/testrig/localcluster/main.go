package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/sluice-relay/sluice/internal/testrig/roundrobin"
)

const (
	nodes = 3
	token = "AEP_TOKEN=demo"

	natsConfig = `server_name: %s
listen: %q
jetstream {store_dir: %[1]q, sync_interval: always}
cluster {name: demo, listen: %[3]q, routes: ["nats://%s"]}
`
	instructions = `
The cluster is ready. In another terminal:

  export SLUICE_URL=http://%s %s
  %s tail

Then kill -9 any of the processes above, or several. Each restarts after %v.
The tail pauses while NATS elects a leader, and misses no acknowledged event.
The logs are in %s. Ctrl-C stops everything and removes them.

`
)

func main() {
	err := errors.New("usage: localcluster SLUICE NATS-SERVER (absolute paths)")
	switch args := os.Args[1:]; {
	case len(args) > 2 && args[0] == "proxy":
		err = proxy(args[1], args[2:])
	case len(args) == 2:
		err = run(args[0], args[1])
	}
	if err != nil && !errors.Is(err, context.Canceled) {
		fmt.Fprintln(os.Stderr, "localcluster:", err)
		os.Exit(1)
	}
}

func proxy(address string, backends []string) error {
	ln, err := net.Listen("tcp", address)
	if err != nil {
		return err
	}
	return roundrobin.Serve(ln, backends)
}

func run(sluice, nats string) error {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP, syscall.SIGPIPE)
	defer stop()
	dir, err := os.MkdirTemp("", "sluice-cluster-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	s := &supervisor{dir: dir}
	defer s.running.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	processes, front, err := plan(dir, sluice, nats)
	if err != nil {
		return err
	}
	for _, p := range processes {
		if err := s.start(ctx, p); err != nil {
			return err
		}
	}
	fmt.Printf(instructions, front, token, sluice, restartDelay, dir)
	<-ctx.Done()
	return nil
}

// plan writes the configuration files. It returns the processes in the order of
// their start, and the proxy's address.
func plan(dir, sluice, nats string) (processes []process, front string, err error) {
	self, err := os.Executable()
	if err != nil {
		return nil, "", err
	}
	free, err := freeAddresses(3*nodes + 1)
	if err != nil {
		return nil, "", err
	}
	servers, routes, relays, front := free[:nodes], free[nodes:2*nodes], free[2*nodes:3*nodes], free[3*nodes]
	for i, address := range servers {
		name := fmt.Sprint("nats", i+1)
		config := fmt.Appendf(nil, natsConfig, name, address, routes[i], strings.Join(routes, `", "nats://`))
		if err := os.WriteFile(filepath.Join(dir, name+".conf"), config, 0o600); err != nil {
			return nil, "", err
		}
		processes = append(processes, process{name: name, address: address, args: []string{nats, "-c", name + ".conf"}})
	}
	for i, address := range relays {
		host, port, _ := strings.Cut(address, ":")
		processes = append(processes, process{
			name: fmt.Sprint("relay", i+1), address: address, args: []string{sluice, "serve"},
			env: []string{
				"AEP_HOST=" + host, "AEP_PORT=" + port, "SLUICE_ADMIN=off",
				"SLUICE_HISTORY=256MiB", "SLUICE_CLUSTER=nats://" + strings.Join(servers, ","),
			},
		})
	}
	return append(processes,
		process{name: "proxy", address: front, args: append([]string{self, "proxy", front}, relays...)},
		process{name: "demo", args: []string{sluice, "demo"}, env: []string{"SLUICE_URL=http://" + front}},
	), front, nil
}

func freeAddresses(n int) (addresses []string, err error) {
	for range n {
		ln, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			return nil, err
		}
		defer ln.Close() // only at the end, so that the ports differ
		addresses = append(addresses, ln.Addr().String())
	}
	return addresses, nil
}
