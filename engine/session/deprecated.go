package session

import "github.com/sluice-relay/sluice/engine/stream"

// NoteThinned is the former name of Buffers.NoteSparseLog.
//
// Deprecated: Use [Buffers.NoteSparseLog].
func (b *Buffers) NoteThinned(at stream.Pos) { b.NoteSparseLog(at) }
