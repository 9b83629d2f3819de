package netloop

import (
	"errors"
	"fmt"
	"net"
	"os"
	"strconv"
	"strings"
	"syscall"
)

// firstInherited is SD_LISTEN_FDS_START of sd_listen_fds(3).
const firstInherited = 3

var errNotListener = errors.New("not a listening stream socket: the socket unit needs ListenStream= and Accept=no")

// InheritedListeners takes over the sockets that systemd passed to this process
// (sd_listen_fds(3)), for Config.Listeners. It returns none unless LISTEN_PID
// names this process. getenv has the signature of os.Getenv. Call it at most
// once. Closing a listener leaves the service manager's socket open.
func InheritedListeners(getenv func(string) string) ([]net.Listener, error) {
	text := getenv("LISTEN_FDS")
	if text == "" || getenv("LISTEN_PID") != strconv.Itoa(os.Getpid()) {
		return nil, nil
	}
	count, err := strconv.ParseUint(text, 10, 31)
	if err != nil {
		return nil, fmt.Errorf("LISTEN_FDS: %.64q is not a number of descriptors", text)
	}
	// Check all before taking any: taking one opens a descriptor, which a count
	// that is too high would include.
	for i := range int(count) {
		if !isStreamListener(firstInherited + i) {
			return nil, fmt.Errorf("LISTEN_FDS: descriptor %d is %w", firstInherited+i, errNotListener)
		}
	}
	var lns []net.Listener
	for i := range int(count) {
		f := os.NewFile(uintptr(firstInherited+i), "inherited socket")
		ln, err := net.FileListener(f)
		_ = f.Close() // ln has a duplicate
		if err != nil {
			closeListeners(lns)
			return nil, fmt.Errorf("LISTEN_FDS: descriptor %d: %w", firstInherited+i, err)
		}
		lns = append(lns, ln)
	}
	return lns, nil
}

func isStreamListener(fd int) bool {
	kind, err := syscall.GetsockoptInt(fd, syscall.SOL_SOCKET, syscall.SO_TYPE)
	if err != nil || kind != syscall.SOCK_STREAM {
		return false
	}
	listens, err := syscall.GetsockoptInt(fd, syscall.SOL_SOCKET, syscall.SO_ACCEPTCONN)
	return (err == nil && listens != 0) || err == syscall.ENOPROTOOPT // macOS does not tell
}

// InheritedNames returns the FileDescriptorName of each of the count sockets that
// InheritedListeners returned, "" where it is unknown.
func InheritedNames(getenv func(string) string, count int) []string {
	if names := strings.Split(getenv("LISTEN_FDNAMES"), ":"); len(names) == count {
		return names
	}
	return make([]string, count)
}
