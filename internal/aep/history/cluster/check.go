package cluster

import (
	"context"
	"crypto/rand"
	"fmt"
	"slices"
	"time"

	"github.com/nats-io/nats.go/jetstream"
)

// minMessages is the lowest limit on messages that keeps an acknowledged batch: as
// with bytes, the largest may fill half of the stream.
const minMessages = 2 * maxParts

// checkBatches stores this node's first anchor, in a batch with an id (R862). The
// version of the connected server would not say what the stream's leader accepts.
func (l *Log) checkBatches(ctx context.Context) error {
	messages := atomically(l.newMessage(kindAnchor, nil), l.newMessage(kindAnchor, nil))
	messages[1].Header.Set(jetstream.MsgIDHeader, rand.Text())
	_, err := l.publish(ctx, messages...)
	switch errorCode(err) {
	case codeBatchHeader:
		return fmt.Errorf("upgrade to %s: %w", minimumVersion, err)
	case codeBatchIncomplete: // the leader changed between the two
		return fmt.Errorf("%w: %w", ErrUnavailable, err)
	}
	return err
}

// checkFeatures refuses a stream that cannot serve as the log (R811, R865).
func (l *Log) checkFeatures(have jetstream.StreamConfig) error {
	for _, feature := range []struct {
		name    string
		present bool
	}{
		{"the single subject " + l.subject(), slices.Equal(have.Subjects, []string{l.subject()})},
		{"republish to " + l.liveSubject(), have.RePublish != nil && have.RePublish.Destination == l.liveSubject() && !have.RePublish.HeadersOnly},
		{"file storage", have.Storage == jetstream.FileStorage},
		{"limits that discard old messages", have.Retention == jetstream.LimitsPolicy && have.Discard == jetstream.DiscardOld},
		{"allow_direct", have.AllowDirect},
		{"allow_atomic" + l.upgradeAdvice(), have.AllowAtomicPublish},
		{"allow_msg_ttl", have.AllowMsgTTL},
		{"acknowledgements (no_ack is set)", !have.NoAck},
		{fmt.Sprintf("max_msgs of -1, or at least %d", minMessages), have.MaxMsgs <= 0 || have.MaxMsgs >= minMessages},
		{fmt.Sprintf("max_msgs_per_subject of -1, or at least %d", minMessages), have.MaxMsgsPerSubject <= 0 || have.MaxMsgsPerSubject >= minMessages},
	} {
		if !feature.present {
			return fmt.Errorf("it needs %s: edit the stream, or choose another SLUICE_CLUSTER_NAME", feature.name)
		}
	}
	return nil
}

// warnOfSettings logs the settings that the relay cannot put into effect, and
// those of the stream that weaken it.
func (l *Log) warnOfSettings(have jetstream.StreamConfig) {
	compare := func(setting string, configured, actual any) {
		if configured != actual {
			l.cfg.Logger.Warn(`the existing stream keeps its own value; to change it, use "nats stream edit"`,
				"stream", l.stream, "setting", setting, "configured", configured, "actual", actual)
		}
	}
	compare("SLUICE_HISTORY", l.cfg.MaxBytes, have.MaxBytes)
	compare("SLUICE_HISTORY_AGE", l.cfg.MaxAge, have.MaxAge)
	compare("SLUICE_CLUSTER_REPLICAS", l.replicas(), have.Replicas)
	for _, risk := range []struct {
		present bool
		text    string
	}{
		{have.MaxMsgs > 0, "max_msgs drops events before SLUICE_HISTORY and SLUICE_HISTORY_AGE do; set it to -1"},
		{have.MaxMsgsPerSubject > 0, "max_msgs_per_subject drops events before SLUICE_HISTORY and SLUICE_HISTORY_AGE do; set it to -1"},
		{!have.DenyDelete, "no reader is told of a message that someone deletes; set deny_delete"},
		{have.Duplicates < time.Minute, "a batch that is repeated after a failover may be stored twice; set duplicate_window to 2m"},
	} {
		if risk.present {
			l.cfg.Logger.Warn("the JetStream stream has an unsafe setting: "+risk.text, "stream", l.stream)
		}
	}
	if l.cfg.Sync { // only NATS's system account may read a server's configuration
		l.cfg.Logger.Warn(`acknowledged events survive a power cut only if every NATS server has "sync_interval: always", ` +
			"which the relay can neither set nor check; SLUICE_HISTORY_SYNC=off hides this reminder")
	}
}
