package history

// Start is all that a [Deriver] needs to begin a recovery.
type Start struct {
	Log State
	// Items is what the checkpoint has, even if it is of no use, because the items of
	// usage outlast it. It lacks the summaries and the items of usage that a catalog has.
	Items []Item
	// Usage is [Catalog.AllUsage], or nil unless the log has a catalog.
	Usage func(visit func(Item)) error
	// Bucket is nil unless the log has one.
	Bucket Bucket
	// Saves says that there will be checkpoints. If not, the fields below are nil.
	Saves bool
	// Catalog is nil unless the log has one.
	Catalog Catalog
	// Mark is nil unless the log continues the checkpoint.
	Mark *StartMark
	// Salvage is from the Open that has just failed, or nil. There is no Mark then.
	Salvage *Salvage
}

// StartMark is the sink's part of a checkpoint's mark.
type StartMark struct {
	Placed Cursor // after the last stored record that the checkpoint covers
	State  []byte // from ItemSource.Cut
}

// Salvage is what a sink wants to keep of a damaged checkpoint. The sink cannot leave it in
// its memory or in the catalog, because both are emptied before the log is read again.
type Salvage struct {
	State []byte // the mark's
	Items []Item // some may be damaged
}
