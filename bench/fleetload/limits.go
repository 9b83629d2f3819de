package fleetload

import (
	"errors"
	"fmt"
	"os"
	"runtime"
	"strings"
	"syscall"

	"github.com/sluice-relay/sluice/bench/runner"
)

const (
	// spareDescriptors are for a process's files, listeners and reserve.
	spareDescriptors = 500

	// clientConnections is the most that one client thread reads in good time.
	clientConnections = 50_000

	// maxClients is the number of loopback subnets, and clientAddresses how many
	// addresses package load takes from each.
	maxClients, clientAddresses = 256, 8

	// connectionBytes is a low estimate for both ends of a connection under load,
	// the kernel's part included.
	connectionBytes = 32 << 10
)

// limits is what a machine allows. An unknown limit is 0.
type limits struct {
	cores       int
	descriptors int // the hard limit of a process
	nrOpen      int // the ceiling of that limit
	files       int // of all processes
	ports       int // of an address
	memoryBytes int // available
}

func readLimits() limits {
	l := limits{cores: runtime.NumCPU()}
	var limit syscall.Rlimit
	if syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit) == nil {
		l.descriptors = int(min(limit.Max, 1<<31))
	}
	scan := func(file, after string, into ...any) {
		text, _ := os.ReadFile(file)
		_, rest, _ := strings.Cut(string(text), after)
		_, _ = fmt.Sscan(rest, into...)
	}
	var low, high, kib int
	scan("/proc/sys/fs/nr_open", "", &l.nrOpen)
	scan("/proc/sys/fs/file-max", "", &l.files)
	scan("/proc/sys/net/ipv4/ip_local_port_range", "", &low, &high)
	scan("/proc/meminfo", "MemAvailable:", &kib)
	l.ports, l.memoryBytes = high-low, kib<<10
	return l
}

// fit returns the number of client processes, which it chooses if clients is 0.
// The error names each limit to raise.
func (l limits) fit(connections, clients int) (int, error) {
	if clients == 0 {
		clients = min(max(l.cores/2, (connections+clientConnections-1)/clientConnections), maxClients)
	}
	if clients < 1 || clients > maxClients {
		return 0, fmt.Errorf("%w: the number of clients must be 1 to %d, not %d", runner.ErrOptions, maxClients, clients)
	}
	var advice []string
	check := func(have, need int, format string) {
		if have > 0 && have < need {
			advice = append(advice, fmt.Sprintf(format, have, need))
		}
	}
	need := connections + spareDescriptors
	check(l.nrOpen, need, "raise fs.nr_open from %d (sysctl -w fs.nr_open=%d)")
	check(l.descriptors, need, "raise the hard limit of descriptors from %d (ulimit -n %d, as root)")
	check(l.files, 2*need, "raise fs.file-max from %d (sysctl -w fs.file-max=%d)")
	check(l.ports, connections/clients/clientAddresses+1, "widen net.ipv4.ip_local_port_range from %d to %d ports, or use more clients")
	check(l.memoryBytes>>20, connections*connectionBytes>>20, "raise the available memory from %d MiB to at least %d MiB")
	if len(advice) > 0 {
		return 0, errors.New(fmt.Sprintf("for %d connections, ", connections) + strings.Join(advice, "; "))
	}
	return clients, nil
}
