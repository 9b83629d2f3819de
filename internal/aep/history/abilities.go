package history

// logAbilities is what a Log can do beyond its interface. A field is nil if the log lacks
// that ability. Two combinations are deployed: both have multi, checkpoints and versioned, SQLite
// also has fleets and catalog, and a cluster buckets and beating.
type logAbilities struct {
	multi       MultiLog
	fleets      FleetLog
	checkpoints Checkpoints
	catalog     Catalog
	buckets     BucketLog
	beating     BeatingLog
	versioned   VersionedLog
}

func abilitiesOf(log Log) (a logAbilities) {
	a.multi, _ = log.(MultiLog)
	a.fleets, _ = log.(FleetLog)
	a.checkpoints, _ = log.(Checkpoints)
	a.catalog, _ = log.(Catalog)
	a.buckets, _ = log.(BucketLog)
	a.beating, _ = log.(BeatingLog)
	a.versioned, _ = log.(VersionedLog)
	return a
}

// isLocal reports whether the log is a file on this machine.
func (a *logAbilities) isLocal() bool { return a.fleets != nil }
