package fanout

import (
	"math"
	"time"
)

const (
	// promptWrites is how many writes a second all loops together may spend on doing without an
	// adaptive delay. They take about 5 % of a core.
	promptWrites = 5000
	// promptWindow is the time over which writes are averaged. It lets one event reach 1,250
	// members at once, and forgets a rush of a million writes a second within 1.4 s.
	promptWindow = 250 * time.Millisecond
)

// promptBudget shortens the delay of subscriptions with Sub.AdaptiveDelay while the loop has few
// writes to make. A delay then saves next to nothing, and R1027 allows an earlier write.
//
// It measures the rate of those subscriptions' writes, early or not. Up to promptWrites, nothing
// waits. From there the wait grows in proportion, and is the whole delay at twice that rate. A
// longer wait means fewer writes, so the two settle. For example, 200 members that each get 100
// events a second need 20,000 writes without a wait, and 800 with a delay of 250 ms. They
// settle at a wait of 30 to 60 ms.
//
// If the wait is a fraction x of the delay, the rate is (1+x) × promptWrites, and the whole
// delay would have needed at least x times that. So the shorter wait adds at most
// (1-x²) × promptWrites, and nothing on a busy loop.
//
// Rejected: a token bucket. Either the wait jumps to the whole delay when it is empty, or its
// debt grows until the wait is as long, whenever waiting joins few writes.
//
// Owned by the loop.
type promptBudget struct {
	subs int       // how many subscriptions of groups have an adaptive delay
	rate float64   // writes a second, if every loop with subscribers had as many as this one
	at   time.Time // of rate
}

// spend counts writes in the current step of matching.
func (b *promptBudget) spend(writes int, step *step) {
	b.decay(step.began)
	b.rate += float64(writes*step.loops) / promptWindow.Seconds()
}

// shorten returns the part of a delay that the load justifies in the current step of matching.
func (b *promptBudget) shorten(millis uint16, step *step) uint16 {
	b.decay(step.began)
	excess := b.rate/promptWrites - 1
	return uint16(float64(millis) * min(max(excess, 0), 1))
}

func (b *promptBudget) decay(now time.Time) {
	if now.After(b.at) {
		b.rate *= math.Exp(-float64(now.Sub(b.at)) / float64(promptWindow))
		b.at = now
	}
}
