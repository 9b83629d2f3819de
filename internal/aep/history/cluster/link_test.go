package cluster

import (
	"errors"
	"net"
	"os"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
)

func TestDeadAddressesTakeLessThanTwoTimeouts(t *testing.T) {
	var waited time.Duration
	dial := func(host string, timeout time.Duration) (net.Conn, error) {
		if host == "alive" {
			return new(net.TCPConn), nil
		}
		waited += timeout
		return nil, os.ErrDeadlineExceeded
	}
	_, err := dialAny([]string{"a", "b", "c", "d"}, dial)
	if !errors.Is(err, os.ErrDeadlineExceeded) || waited >= 2*nats.DefaultTimeout {
		t.Errorf("four dead addresses: %v after %v", err, waited)
	}
	if _, err := dialAny([]string{"a", "alive", "c"}, dial); err != nil {
		t.Errorf("one live address: %v", err)
	}
}

func TestAFarNameWithManyAddressesConnects(t *testing.T) {
	const roundTrip = 1100 * time.Millisecond
	_, err := dialAny([]string{"a", "b", "c"}, func(_ string, timeout time.Duration) (net.Conn, error) {
		if timeout < roundTrip {
			return nil, os.ErrDeadlineExceeded
		}
		return new(net.TCPConn), nil
	})
	if err != nil {
		t.Error(err)
	}
}

// A node may start before the name of its NATS exists.
func TestFailedLookupMayPass(t *testing.T) {
	_, err := new(netLink).Dial("tcp", "no..name:4222") // malformed, so no server is asked
	if !errors.Is(markUnavailable(err), ErrUnavailable) {
		t.Errorf("a start would not try again after: %v", err)
	}
}
