package follow

import (
	"bytes"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"

	"github.com/sluice-relay/sluice/internal/client"
)

// Errors of Follow besides ErrOptions, ErrState, a *client.Refusal, and those of the
// sink.
var (
	// ErrTooLong means that an event is longer than MaxEventBytes.
	ErrTooLong = errors.New("an event is too large")
	// ErrOldRelay means that the first relay to answer cannot serve Options.ShowFleet.
	ErrOldRelay = fmt.Errorf("%w: upgrade it, or read each fleet with its own grant", errNoFleets)
	// ErrGaveUp means that the replay of Options.Once failed repeatedly.
	ErrGaveUp = errors.New("the replay did not finish")
)

// unreachable is an ErrGaveUp of a relay to which no connection could be made.
type unreachable struct{ err error }

func (e unreachable) Error() string {
	why := e.err
	if call, ok := errors.AsType[*os.SyscallError](why); ok {
		why = client.KeepProxyAdvice(call.Err, why)
	}
	return "cannot reach the relay: " + client.Clean(why.Error())
}

func (e unreachable) Unwrap() []error { return []error{ErrGaveUp, e.err} }

// gaveUp returns the error of a replay whose last attempt ended with err.
func gaveUp(err error) error {
	if _, ok := errors.AsType[*net.OpError](err); ok {
		return unreachable{err}
	}
	return fmt.Errorf("%w: %w", ErrGaveUp, err)
}

// Reasons for the end of a connection.
var (
	errEnded  = errors.New("the relay has ended the stream")
	errTorn   = errors.New("the connection was cut inside a message")
	errSilent = errors.New("no data received for several heartbeat intervals")
	// errTooMany means that a request had more positions than the relay takes
	// (R173).
	errTooMany = errors.New("the relay takes fewer positions")
	// errNoCursor means that discovery and the request reached different relays, as
	// during an upgrade behind one address.
	errNoCursor = errors.New("the relay has announced cursors but sends none")
	// errNoDiscovery means that something else, such as a proxy, answers in the relay's place.
	errNoDiscovery = errors.New("the answer is not the relay's discovery document")
	// errNoFleets means that the relay has not confirmed Options.ShowFleet.
	errNoFleets = errors.New("this relay cannot name each event's fleet")
	// errShed ends a connection in order to fetch what was shed.
	errShed = errors.New("events were left out")
	// errRestarted means that the relay does not know the positions asked for.
	errRestarted = errors.New("the relay was restarted")
)

// refused converts an unexpected response to an error.
func (f *follower) refused(resp *http.Response, sent int) error {
	body := client.ReadAnswer(resp)
	if resp.StatusCode == http.StatusBadRequest && sent > 0 && bytes.Contains(body, []byte("from too large")) {
		return errTooMany
	}
	return client.AnswerError(resp, body, f.o.Relay.AEPAdvice())
}

func (f *follower) tooLong() error {
	return fmt.Errorf("%w: more than %d bytes (fixed limit)", ErrTooLong, f.o.MaxEventBytes)
}
