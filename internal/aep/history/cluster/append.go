package cluster

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/sluice-relay/sluice/internal/aep/history"
)

const (
	maxPartBytes = 512 << 10
	maxParts     = 1000
	headerRoom   = 1 << 10 // max_payload counts headers too
	// partTimeout is the time that an atomic batch gets for each of its parts.
	partTimeout = 100 * time.Millisecond
)

// Append tries once to store the parts. The servers remember id for two minutes.
func (l *Log) Append(ctx context.Context, id string, parts []history.Group) (uint64, error) {
	if len(parts) == 0 {
		return 0, fmt.Errorf("%w: a batch must have a part", history.ErrRejected)
	}
	if err := l.checkSize(parts); err != nil {
		return 0, err
	}
	if err := l.checkAlone(); err != nil {
		return 0, err
	}
	messages, named := l.newBatch(parts)
	messages[named].Header.Set(jetstream.MsgIDHeader, id)
	ack, err := l.publish(ctx, messages...)
	switch {
	case errorCode(err) == codeAlreadyStored:
		ack, err = l.locate(ctx, id)
	case refusedForGood(err):
		return 0, fmt.Errorf("%w: %w", history.ErrRejected, err)
	}
	if err != nil {
		return 0, fmt.Errorf("append to the JetStream stream %q: %w", l.stream, err)
	}
	if ack.Duplicate {
		return ack.Sequence + uint64(len(parts)-1-named), nil
	}
	return ack.Sequence, nil
}

// locate asks for the number of the message that has id. The refusal of a repeated
// batch has no number, but the answer to a single duplicate does.
//
// A stream that lacks id must neither store the probe nor remember its id. Its
// invalid rollup ensures both. An expected sequence would not do, because a single
// server checks it before the id; nor would an expected id, which a replicated
// stream checks after it has recorded the new one.
func (l *Log) locate(ctx context.Context, id string) (jetstream.PubAck, error) {
	probe := newProbe(l.subject())
	probe.Header.Set(jetstream.MsgIDHeader, id)
	ack, err := l.publish(ctx, probe)
	if err != nil {
		return ack, fmt.Errorf("confirm a repeated batch: %w", err)
	}
	return ack, nil
}

// checkSize refuses a batch that has too many parts or would fill the stream. NATS would
// acknowledge the latter, and then trim all earlier batches and this one's head.
func (l *Log) checkSize(parts []history.Group) error {
	if len(parts) > maxParts {
		return fmt.Errorf("%w: they need more than %d messages (max_payload of the NATS server)", history.ErrTooLarge, maxParts)
	}
	var size int64
	for _, part := range parts {
		size += int64(len(part.Data))
	}
	if limit := l.maxBytes.Load() / 2; limit > 0 && size > limit {
		return fmt.Errorf("%w: compressed, they are larger than %d bytes (half of SLUICE_HISTORY)", history.ErrTooLarge, limit)
	}
	return nil
}

// newBatch returns a message for each part, and the index of the one to carry
// the id. That is a durable one if possible, because a server that restarts
// recovers the ids from its messages.
func (l *Log) newBatch(parts []history.Group) (messages []*nats.Msg, named int) {
	durable := 0
	for i, part := range parts {
		kind := kindTransient
		if !part.Transient {
			kind, named = kindDurable, i
			durable++
		}
		messages = append(messages, l.newMessage(kind, part.Data))
	}
	if len(messages) == 1 {
		return messages, 0
	}
	for i, m := range messages {
		m.Header.Set(headerRest, strconv.Itoa(len(messages)-1-i))
		m.Header.Set(headerDurable, strconv.Itoa(durable))
	}
	return atomically(messages...), named
}

// atomically marks messages to be stored all or none.
func atomically(messages ...*nats.Msg) []*nats.Msg {
	attempt := rand.Text() // the server may still hold parts of an earlier one
	for i, m := range messages {
		m.Header.Set("Nats-Batch-Id", attempt)
		m.Header.Set("Nats-Batch-Sequence", strconv.Itoa(i+1))
	}
	messages[len(messages)-1].Header.Set("Nats-Batch-Commit", "1")
	return messages
}

// publish sends the messages and waits for the acknowledgement of the last.
func (l *Log) publish(ctx context.Context, messages ...*nats.Msg) (jetstream.PubAck, error) {
	last := len(messages) - 1
	for _, m := range messages[:last] {
		if err := l.nc.PublishMsg(m); err != nil {
			return jetstream.PubAck{}, err
		}
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout+time.Duration(last)*partTimeout)
	defer cancel()
	ack, err := l.js.PublishMsg(ctx, messages[last], jetstream.WithRetryAttempts(0))
	if errors.Is(err, nats.ErrReconnectBufExceeded) {
		err = fmt.Errorf("%w: not connected", ErrUnavailable)
	}
	if err != nil {
		return jetstream.PubAck{}, err
	}
	return *ack, nil
}
