package fanout

import "github.com/sluice-relay/sluice/engine/stream"

// Cut is the former name of DisconnectReason.
//
// Deprecated: Use DisconnectReason.
type Cut = DisconnectReason

// CutHard is the former name of DisconnectHardLimit.
//
// Deprecated: Use DisconnectHardLimit.
const CutHard = DisconnectHardLimit

// CutOverrun is the former name of DisconnectOverrun.
//
// Deprecated: Use DisconnectOverrun.
const CutOverrun = DisconnectOverrun

// CutPanic is the former name of DisconnectPanic.
//
// Deprecated: Use DisconnectPanic.
const CutPanic = DisconnectPanic

// FloodFrom is the former name of NoisyFrom.
//
// Deprecated: Use NoisyFrom.
func (s *Set) FloodFrom() (p stream.Pos, ok bool) { return s.NoisyFrom() }

// OwedBytes is the former name of UnsentBytes.
//
// Deprecated: Use UnsentBytes.
func (o *Output) OwedBytes() int64 { return o.UnsentBytes() }

// Ring is the former name of Wake.
//
// Deprecated: Use Wake.
func (w *Waker) Ring() { w.Wake() }
