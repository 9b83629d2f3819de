package process

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"

	"github.com/sluice-relay/sluice/internal/testrig/poll"
)

// Relay is a relay in its own process.
type Relay struct {
	*Process
	Addr    string // host:port of the relay
	TLSAddr string // host:port of its TLS listener, if SLUICE_TLS_PORT was given
	Admin   string // host:port of its admin listener, if SLUICE_ADMIN was given
}

// settingPrefixes match the relay's variables.
var settingPrefixes = []string{"AEP_", "AEPWS_", "FIREHOSE_", "SLUICE_"}

// Command prepares a command that inherits none of the relay's variables, and
// has those of env, as NAME=value. A NAME alone removes that variable.
func Command(name string, args []string, env ...string) *exec.Cmd {
	inherited := slices.DeleteFunc(os.Environ(), func(v string) bool {
		return slices.ContainsFunc(settingPrefixes, func(prefix string) bool { return strings.HasPrefix(v, prefix) })
	})
	cmd := exec.Command(name, args...)
	cmd.Env = inherited
	for _, v := range env {
		if strings.Contains(v, "=") {
			cmd.Env = append(cmd.Env, v)
			continue
		}
		cmd.Env = slices.DeleteFunc(cmd.Env, func(set string) bool { return strings.HasPrefix(set, v+"=") })
	}
	return cmd
}

// RelayCommand is a [Command] whose relay and admin listener use free ports on
// 127.0.0.1, unless env says otherwise.
func RelayCommand(name string, args []string, env ...string) *exec.Cmd {
	defaults := []string{"AEP_HOST=127.0.0.1", "AEP_PORT=0", "SLUICE_ADMIN=127.0.0.1:0"}
	return Command(name, args, append(defaults, env...)...)
}

// StartRelay starts cmd, and waits until the relay has announced its listeners. It
// expects a TLS listener and an admin listener only if cmd.Env asks for them. The
// caller must stop or kill the relay.
func StartRelay(cmd *exec.Cmd) (*Relay, error) {
	p, err := Start(cmd)
	if err != nil {
		return nil, err
	}
	r := &Relay{Process: p}
	r.Addr, r.TLSAddr, err = ReadAddrs(p.ReadLine, variable(cmd, "SLUICE_TLS_PORT") != "")
	if err != nil {
		return nil, r.abandon(err)
	}
	if admin := variable(cmd, "SLUICE_ADMIN"); admin == "" || admin == "off" {
		return r, nil
	}
	poll.Within(patience, func() bool { return r.log.adminAddr() != "" || !r.Alive() })
	r.Admin = r.log.adminAddr()
	if r.Admin == "" {
		return nil, r.abandon(errors.New("its log names no admin listener"))
	}
	return r, nil
}

// variable returns the value that cmd.Env gives to name. The last one counts.
func variable(cmd *exec.Cmd, name string) string {
	for _, pair := range slices.Backward(cmd.Env) {
		if value, found := strings.CutPrefix(pair, name+"="); found {
			return value
		}
	}
	return ""
}

// abandon kills a relay that is not ready, and returns the cause with its log.
func (r *Relay) abandon(cause error) error {
	r.Kill()
	return fmt.Errorf("process: the relay does not start: %w\n%s", cause, r.Tail())
}

// ReadAddrs reads the lines of standard output in which a relay announces its
// listeners (R12). There is a second line only for a relay with TLS.
func ReadAddrs(readLine func() (string, error), withTLS bool) (plain, secure string, err error) {
	plain, err = readAddr(readLine, "aep-relay listening on ")
	if err == nil && withTLS {
		secure, err = readAddr(readLine, "aep-relay listening with TLS on ")
	}
	return plain, secure, err
}

func readAddr(readLine func() (string, error), prefix string) (string, error) {
	line, err := readLine()
	if err != nil {
		return "", fmt.Errorf("R12: no line %q on standard output: %w", prefix, err)
	}
	rest, found := strings.CutPrefix(line, prefix)
	if !found {
		return "", fmt.Errorf("R12: the line %q does not begin with %q", line, prefix)
	}
	addr, _, _ := strings.Cut(rest, ",")
	return strings.TrimSpace(addr), nil
}
