package history

// logAbilities is what a Log can do beyond its interface. A field is nil if the log lacks
// that ability. Two combinations are deployed: SQLite has fleets, checkpoints and archive,
// and a cluster has checkpoints, buckets and beating.
type logAbilities struct {
	fleets      FleetLog
	checkpoints Checkpoints
	archive     Archive
	buckets     BucketLog
	beating     BeatingLog
}

func abilitiesOf(log Log) (a logAbilities) {
	a.fleets, _ = log.(FleetLog)
	a.checkpoints, _ = log.(Checkpoints)
	a.archive, _ = log.(Archive)
	a.buckets, _ = log.(BucketLog)
	a.beating, _ = log.(BeatingLog)
	return a
}

// isLocal reports whether the log is a file on this machine.
func (a *logAbilities) isLocal() bool { return a.fleets != nil }
