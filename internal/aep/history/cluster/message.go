package cluster

import (
	"strconv"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

// The relay's headers. Every part of a batch describes the batch, because the
// parts that carry JetStream's own marks may expire.
const (
	headerKind    = "Sluice-Kind"
	headerRest    = "Sluice-Rest"    // how many parts follow this one
	headerDurable = "Sluice-Durable" // how many parts of the batch are durable
)

// headerPending is NATS's: how many messages a replica has after this one of a direct get.
const headerPending = "Nats-Num-Pending"

// headerAttempt is NATS's: the id of an atomic batch.
const headerAttempt = "Nats-Batch-Id"

// Values of headerKind.
const (
	kindDurable    = "durable"
	kindTransient  = "transient"
	kindHeartbeat  = "heartbeat"
	kindAnchor     = "anchor"
	kindCheckpoint = "checkpoint"
)

func expires(kind string) bool { return kind == kindTransient || kind == kindHeartbeat }

func (l *Log) newMessage(kind string, data []byte) *nats.Msg {
	m := &nats.Msg{Subject: l.subject(), Data: data, Header: nats.Header{headerKind: {kind}}}
	if expires(kind) {
		m.Header.Set(jetstream.MsgTTLHeader, l.cfg.TransientAge.String())
	}
	return m
}

// newProbe returns an empty message that every stream refuses to store.
func newProbe(subject string) *nats.Msg {
	return &nats.Msg{Subject: subject, Header: nats.Header{jetstream.MsgRollup: {"invalid"}}}
}

// messageID identifies a stored message. After a restore, another message may have
// its number, but not its time.
type messageID struct {
	number uint64
	stored time.Time
}

// message is a stored message, however it was read.
type message struct {
	messageID
	header  nats.Header
	data    []byte
	subject string
}

// received reads a republished message or an answer to a direct get. The number
// is 0 for anything else.
func received(m *nats.Msg) message {
	stored, err := time.Parse(time.RFC3339Nano, m.Header.Get(jetstream.TimeStampHeaer))
	if err != nil {
		return message{}
	}
	return message{messageID{headerNumber(m.Header, jetstream.SequenceHeader), stored}, m.Header, m.Data, m.Header.Get(jetstream.SubjectHeader)}
}

func headerNumber(h nats.Header, name string) uint64 {
	n, _ := strconv.ParseUint(h.Get(name), 10, 64) // 0 if absent
	return n
}
