package serve

// Gate is the former name of AddressLimiter.
//
// Deprecated: Use [AddressLimiter].
type Gate = AddressLimiter

// Laggards is the former name of SlowConsumers.
//
// Deprecated: Use [SlowConsumers].
type Laggards = SlowConsumers

// Laggards is the former name of Worker.SlowConsumers.
//
// Deprecated: Use [Worker.SlowConsumers].
func (w *Worker) Laggards() SlowConsumers { return w.SlowConsumers() }

// Owes is the former name of Peer.HasUnsent.
//
// Deprecated: Use [Peer.HasUnsent].
func (p *Peer) Owes() bool { return p.HasUnsent() }

// Cut is the former name of Peer.CloseNow.
//
// Deprecated: Use [Peer.CloseNow].
func (p *Peer) Cut() { p.CloseNow() }
