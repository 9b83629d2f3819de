package demo

import (
	"context"
	"errors"
	"net"
	"net/url"
	"os"
	"syscall"

	"github.com/sluice-relay/sluice/internal/client"
	"github.com/sluice-relay/sluice/internal/lib/platform"
)

var errSilent = errors.New("the relay does not answer")

// gone reports whether nothing is listening: the port is closed or the socket
// file is missing.
func gone(err error) bool {
	return platform.ConnRefused(err) || errors.Is(err, syscall.ENOENT)
}

// plain describes a network error in plain words, without its wrappers. Other
// errors keep their text.
func plain(err error) string {
	err = client.SocketError(err)
	closed := (*client.Closed)(nil)
	lookup, dial := (*net.DNSError)(nil), (*net.OpError)(nil)
	errno := syscall.Errno(0)
	request := (*url.Error)(nil)
	switch {
	case client.Refused(err):
		return err.Error()
	case errors.As(err, &closed) && closed.Reason != "":
		return "the relay closed the connection: " + closed.Reason
	case errors.As(err, &closed):
		return "the relay closed the connection"
	case errors.As(err, &lookup) && lookup.IsNotFound:
		return unreachable("no such host", err)
	case errors.As(err, &lookup):
		return unreachable("its name cannot be looked up", err)
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, os.ErrDeadlineExceeded):
		return client.KeepProxyAdvice(errSilent, err).Error()
	case errors.As(err, &dial) && dial.Op == "dial" && dial.Timeout():
		return unreachable("no answer in time", err)
	case errors.As(err, &dial) && dial.Op == "dial" && errors.As(err, &errno):
		return unreachable(errno.Error(), err)
	case errors.Is(err, client.ErrEnded), errors.Is(err, net.ErrClosed), errors.As(err, &errno):
		return "the connection was lost"
	}
	if errors.As(err, &request) {
		return "cannot reach the relay: " + request.Err.Error()
	}
	return err.Error()
}

// unreachable returns the words for a connection that err has prevented.
func unreachable(why string, err error) string {
	return "cannot reach the relay: " + client.KeepProxyAdvice(errors.New(why), err).Error()
}
