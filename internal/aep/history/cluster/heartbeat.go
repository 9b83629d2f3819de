package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

// errOtherStream is the result of JetStream domains that each hold a stream for
// the cluster. Each would acknowledge and republish under its own numbers.
var errOtherStream = errors.New("another JetStream stream takes this cluster's events: " +
	"give all nodes the same SLUICE_CLUSTER_DOMAIN and keep only that domain's stream, or choose another SLUICE_CLUSTER_NAME")

func (l *Log) keepBeating(ctx context.Context) {
	failing, answered := false, time.Now()
	for pause := l.cfg.Heartbeat; l.awaitBeat(ctx, pause); {
		err := l.beat(ctx)
		switch {
		case ctx.Err() != nil:
			return
		case err != nil && !failing:
			l.cfg.Logger.Warn("cannot write the heartbeat to NATS", "error", err)
		case err == nil && failing:
			l.cfg.Logger.Info("NATS accepts heartbeats again")
		}
		if failing, pause = err != nil, l.cfg.Heartbeat; failing {
			pause /= 8 // a failover leaves little time before the node is unready
		}
		// A server that has lost its peers still answers pings (R863).
		code := errorCode(err)
		streamAnswered := err == nil || (code != 0 && code != codeNoLeader)
		client := l.conn.client()
		if streamAnswered || !client.IsConnected() {
			answered = time.Now()
		} else if time.Since(answered) > silentBeats*l.cfg.Heartbeat {
			l.cfg.Logger.Warn("the stream does not answer through this NATS server; trying the next", "server", client.ConnectedAddr())
			_ = client.ForceReconnect() // a closed client is replaced instead
			answered = time.Now()
		}
	}
}

// BeatNow brings the next heartbeat forward, because Config.Issuers has changed. It does not block.
func (l *Log) BeatNow() {
	select {
	case l.beatDue <- struct{}{}:
	default:
	}
}

// awaitBeat reports whether a heartbeat became due before ctx ended.
func (l *Log) awaitBeat(ctx context.Context, pause time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-l.beatDue:
	case <-time.After(pause):
	}
	return true
}

// beat stores a heartbeat. It returns at the first answer, and listens for a
// second in the background.
func (l *Log) beat(ctx context.Context) error {
	defer l.link.expectAnswer(l.cfg.Heartbeat)()
	client := l.conn.client()
	answers, err := client.SubscribeSync(client.NewInbox())
	if err != nil {
		return err
	}
	m := l.newHeartbeat()
	m.Reply = answers.Subject
	began := time.Now()
	if err = client.PublishMsg(m); err == nil {
		first, cancel := client.awaitAnswer(ctx, requestTimeout)
		err = nextAck(first, answers)
		cancel()
	}
	if err != nil {
		l.link.interrupted.Store(true)
	} else {
		l.link.commits.noteAnswer(time.Since(began))
		l.link.fetches.noteAnswer(time.Since(began))
	}
	go func() {
		ctx, cancel := context.WithTimeout(ctx, requestTimeout)
		defer cancel()
		defer answers.Unsubscribe()
		if err == nil && nextAck(ctx, answers) == nil {
			if l.checkAlone() == nil {
				l.cfg.Logger.Error("not ready, and storing nothing", "error", errOtherStream)
			}
			l.duplicateSeen.Store(new(time.Now()))
		}
	}()
	return explainUnsent(err)
}

func (l *Log) newHeartbeat() *nats.Msg {
	var issuers []string
	if l.cfg.Issuers != nil {
		issuers = l.cfg.Issuers()
	}
	return l.newMessage(kindHeartbeat, l.nodes.beat(l.reached.Load(), l.turns.offer(), issuers...))
}

func nextAck(ctx context.Context, answers *nats.Subscription) error {
	m, err := answers.NextMsgWithContext(ctx)
	if err != nil {
		return err
	}
	var ack struct {
		Error *jetstream.APIError
		Seq   uint64
	}
	switch err := json.Unmarshal(m.Data, &ack); {
	case ack.Error != nil:
		return ack.Error
	case err != nil, ack.Seq == 0:
		return fmt.Errorf("%w: %.80q", jetstream.ErrInvalidJSAck, m.Data)
	}
	return nil
}

// checkAlone returns an error while two streams store the heartbeats (R864).
func (l *Log) checkAlone() error {
	if seen := l.duplicateSeen.Load(); seen != nil && time.Since(*seen) < silentBeats*l.cfg.Heartbeat {
		return errOtherStream
	}
	return nil
}

// hearEarlier reads the recent heartbeats that precede the follower's first message. Otherwise
// a node that starts from a checkpoint would not know the other live nodes until their next
// heartbeats (R816).
func (f *follower) hearEarlier(ctx context.Context, state jetstream.StreamState) error {
	horizon := state.LastTime.Add(-(silentBeats + 1) * f.cfg.Heartbeat)
	from := f.next
	for step := uint64(1); from > max(state.FirstSeq, 1); step *= 2 {
		from -= min(step, from-1)
		messages, err := f.fetch(ctx, from, 1, maxFetchBytes)
		if err != nil {
			return err
		}
		if len(messages) > 0 && messages[0].stored.Before(horizon) {
			break
		}
	}
	for from < f.next {
		messages, err := f.fetch(ctx, from, int(min(f.next-from, maxFetchMessages)), maxFetchBytes)
		if len(messages) == 0 {
			return err
		}
		for _, m := range messages {
			if m.number < f.next && m.header.Get(headerKind) == kindHeartbeat {
				f.nodes.heard(m.data, m.stored)
			}
			from = m.number + 1
		}
	}
	return nil
}
