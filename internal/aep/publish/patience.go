package publish

import (
	"cmp"
	"fmt"
	"time"

	"github.com/sluice-relay/sluice/engine/client/transport"
)

const (
	firstPatience = 10 * time.Second
	// quickPing is the ping interval on an idle connection that gets no short heartbeat.
	quickPing = 4 * time.Second
	// slowByte is how long a slow link, of 4 kB/s, takes for a byte.
	slowByte = time.Second / 4000
)

// Patience is how long the relay may be silent while it owes a confirmation (R3321). A relay that
// holds a publisher back may be silent too, so the time doubles whenever it runs out. The zero
// value is ready for use, by one goroutine.
type Patience struct {
	first time.Duration // replaces firstPatience in tests
	reply transport.Patience
	hello transport.Patience
}

func (p *Patience) limit() time.Duration { return p.reply.Limit(cmp.Or(p.first, firstPatience)) }

// confirmationLimit returns how long the relay may send nothing but heartbeats while a pong is due.
func (p *Patience) confirmationLimit() time.Duration {
	if !p.reply.HasGrown() {
		return silence
	}
	return silence + p.limit()
}

// limitFor returns the limit for a request of that many bytes. The kernel or a tunnel may take
// a whole body at once, so a slow upload looks like silence. A resend gets time for that.
func (p *Patience) limitFor(size int) time.Duration {
	if !p.reply.HasGrown() {
		return p.limit()
	}
	return max(p.limit(), time.Duration(size)*slowByte)
}

// runOut doubles the limit, and returns the attempt's error.
func (p *Patience) runOut() error {
	err := silenceError(p.limit())
	p.reply.RunOut()
	return err
}

// confirmed starts over if the first limit would have been enough.
func (p *Patience) confirmed(took time.Duration) {
	if took < cmp.Or(p.first, firstPatience) {
		p.reply.Reset()
	}
}

func silenceError(quiet time.Duration) error {
	return fmt.Errorf("no message from the relay for %v", quiet.Round(time.Second))
}
