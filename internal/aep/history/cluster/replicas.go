package cluster

import (
	"fmt"

	"github.com/nats-io/nats.go/jetstream"
)

// LacksReplicas reports whether a bucket had fewer replicas than the log's stream at the last
// look. It does not block.
func (l *Log) LacksReplicas() bool {
	return l.bucket.lacksReplicas.Load() || l.records.bucket.lacksReplicas.Load()
}

// checkReplicas warns when the bucket comes to have fewer replicas than the log's stream, as it
// does when an operator raises only that (R3041). A node has no permission to edit a bucket.
func (b *bucket) checkReplicas(have jetstream.StreamConfig) {
	want := b.log.streamReplicas.Load()
	lacks := int64(have.Replicas) < want
	if lacked := b.lacksReplicas.Swap(lacks); lacks && !lacked {
		b.log.cfg.Logger.Warn("the key-value bucket for "+b.holds+" has fewer replicas than the history, so it survives the loss of fewer NATS servers",
			"bucket", b.name, "replicas", have.Replicas, "fix", fmt.Sprintf("nats stream edit %s --replicas %d", b.stream(), want))
	}
}
