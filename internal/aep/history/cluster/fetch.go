package cluster

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

// Limits of one direct get.
const (
	maxFetchMessages = 2048
	maxFetchBytes    = 4 << 20
)

const (
	keysPerScale = 32 * maxFetchMessages
	maxScale     = 6 // stays well below the 64 MiB that a server queues for a client
)

// getter reads a stream's messages by number.
type getter struct {
	conn     *connection
	gauge    *gauge
	api      func(request string) string
	subjects string // a pattern for the messages to read
	filters  bool   // the stream has others
	scale    int    // raises the limits of a scan's fetches to so many times; 0 for 1
}

// scaleFor returns the scale for reading so many keys. For each fetch from a bucket, NATS walks
// all keys that match, so with fetches of a fixed size the time would grow with their square.
func scaleFor(keys uint64) int { return int(min(keys/keysPerScale, maxScale)) }

func (l *Log) getter() getter {
	return getter{conn: l.conn, gauge: &l.link.fetches, api: l.api, subjects: l.subject()}
}

func (l *Log) fetch(ctx context.Context, from uint64, count, maxBytes int) ([]message, error) {
	return l.getter().fetch(ctx, from, count, maxBytes)
}

func (l *Log) askLeader(ctx context.Context, number uint64) (message, error) {
	return l.getter().askLeader(ctx, number)
}

// scan visits the messages from a number on, until visit returns false or the leader has
// no more.
func (g getter) scan(ctx context.Context, from uint64, visit func(message) bool) error {
	scale := max(g.scale, 1)
	for {
		messages, err := g.fetch(ctx, from, scale*maxFetchMessages, scale*maxFetchBytes)
		if len(messages) == 0 {
			return err
		}
		for _, m := range messages {
			if !visit(m) {
				return nil
			}
			from = m.number + 1
		}
	}
}

// fetch returns up to count stored messages from a number on, or from the oldest
// if that is 0. On a slow link it asks for less than maxBytes. A replica may be lagging, so
// only the leader can say that the first is gone.
func (g getter) fetch(ctx context.Context, from uint64, count, maxBytes int) ([]message, error) {
	began := time.Now()
	messages := g.askReplica(ctx, max(from, 1), count, min(maxBytes, int(g.gauge.bytes())))
	size := 0
	for _, m := range messages {
		size += len(m.data)
	}
	if len(messages) > 0 { // a replica that does not answer says nothing about the link
		took := time.Since(began)
		g.gauge.measure(ctx, g.conn.client(), size, took)
		g.gauge.note(size, took, true)
	}
	if len(messages) > 0 && messages[0].number == from {
		return messages, nil
	}
	m, err := g.askLeader(ctx, max(from, 1))
	if err != nil || m.number == 0 {
		return nil, err
	}
	if len(messages) > 0 && messages[0].number <= m.number {
		return messages, nil
	}
	return []message{m}, nil
}

// hasHole reports whether a number is missing in what fetch returned. A hole is
// either expired messages or a trim, and only a later look at the stream tells
// which: the age limit can trim even while a server writes its answer.
func hasHole(messages []message, from uint64) bool {
	n := uint64(len(messages))
	return n == 0 || messages[n-1].number >= from+n
}

// askReplica makes a direct get and returns what arrives before any error.
func (g getter) askReplica(ctx context.Context, from uint64, count, maxBytes int) (messages []message) {
	client := g.conn.client()
	ctx, cancel := client.awaitAnswer(ctx, requestTimeout)
	defer cancel()
	inbox, err := client.SubscribeSync(client.NewInbox())
	if err != nil {
		return nil
	}
	defer inbox.Unsubscribe()
	request := fmt.Appendf(nil, `{"seq":%d,"batch":%d,"max_bytes":%d}`, from, count, maxBytes)
	if g.filters {
		request = fmt.Appendf(nil, `{"seq":%d,"batch":%d,"max_bytes":%d,"next_by_subj":%q}`, from, count, maxBytes, g.subjects)
	} else if count == 1 { // for a batch, the server would count all later messages
		request = fmt.Appendf(nil, `{"seq":%d}`, from)
	}
	if client.PublishRequest(g.api("DIRECT.GET"), inbox.Subject, request) != nil {
		return nil
	}
	for previous := uint64(0); len(messages) < count; {
		raw, err := inbox.NextMsgWithContext(ctx)
		if err != nil {
			break
		}
		// Each message names the one before it, so one that was dropped on the
		// way does not pass for a hole.
		m := received(raw)
		if m.number == 0 || headerNumber(m.header, jetstream.LastSequenceHeader) != previous {
			break
		}
		messages, previous = append(messages, m), m.number
	}
	return messages
}

// askLeader returns the first message from number on, or the zero message. The
// client's GetMsg would ask any replica.
func (g getter) askLeader(ctx context.Context, number uint64) (message, error) {
	client := g.conn.client()
	ctx, cancel := client.awaitAnswer(ctx, requestTimeout)
	defer cancel()
	request := fmt.Appendf(nil, `{"seq":%d,"next_by_subj":%q}`, number, g.subjects)
	reply, err := client.RequestWithContext(ctx, g.api("STREAM.MSG.GET"), request)
	if err != nil {
		return message{}, err
	}
	var answer struct {
		Error   *jetstream.APIError
		Message struct {
			Subject    string
			Seq        uint64
			Time       time.Time
			Hdrs, Data []byte
		}
	}
	if err := json.Unmarshal(reply.Data, &answer); err != nil {
		return message{}, err
	}
	if answer.Error != nil && answer.Error.ErrorCode != jetstream.JSErrCodeMessageNotFound {
		return message{}, answer.Error
	}
	m := answer.Message
	header, _ := nats.DecodeHeadersMsg(m.Hdrs) // a message without headers only advances the number
	return message{messageID{m.Seq, m.Time}, header, m.Data, m.Subject}, nil
}
