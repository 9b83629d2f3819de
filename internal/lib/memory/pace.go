package memory

import "runtime/debug"

const (
	// packedRoom is the part of the usual room for garbage that memory without pointers gets.
	packedRoom = 0.25
	// paceSteps is how many values GOGC can take.
	paceSteps = 20
)

// Pacer keeps a large heap without pointers from doubling between collections. GOGC allows
// garbage in proportion to the live heap, because it assumes that a collection's cost is in
// that proportion too. One goroutine at a time.
type Pacer struct {
	base, now int // values of GOGC

	liveBytes  func() int64
	setPercent func(int) int
}

// NewPacer returns a pacer for a process whose GOGC is percent. It does nothing unless that is
// positive.
func NewPacer(percent int) *Pacer {
	liveBytes := func() int64 {
		_, live := runtimeBytes()
		return live
	}
	return &Pacer{base: percent, now: percent, liveBytes: liveBytes, setPercent: debug.SetGCPercent}
}

// Adjust lowers or restores GOGC, given how many bytes of the live heap have no pointers.
func (p *Pacer) Adjust(packedBytes int64) {
	if p.base <= 0 || (packedBytes == 0 && p.now == p.base) {
		return
	}
	share := min(float64(packedBytes)/float64(max(p.liveBytes(), 1)), 1)
	steps := int(share * (1 - packedRoom) * paceSteps)
	percent := max(p.base*(paceSteps-steps)/paceSteps, 1)
	if percent != p.now {
		p.now = percent
		p.setPercent(percent)
	}
}
