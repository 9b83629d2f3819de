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
)

// Patience is how long the relay may be silent while a confirmation is outstanding (R3321). A
// relay that holds a publisher back may be silent too, so the time doubles whenever it runs out.
// The zero value is ready for use, by one goroutine.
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
