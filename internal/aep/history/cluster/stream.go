package cluster

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

// Keys of the stream's metadata.
const (
	keyID         = "sluice.id"
	keyGeneration = "sluice.generation"
)

// identity tells a stream from one that was recreated or restored in its place.
type identity struct {
	id         string
	generation int
}

func identify(info *jetstream.StreamInfo) identity {
	generation, _ := strconv.Atoi(info.Config.Metadata[keyGeneration]) // absent until the first restore
	// A stream that an operator created has no id.
	return identity{cmp.Or(info.Config.Metadata[keyID], info.Created.UTC().String()), generation}
}

func (i identity) boot() string {
	sum := sha256.Sum256(fmt.Appendf(nil, "%s %d", i.id, i.generation))
	return hex.EncodeToString(sum[:8])
}

// lookUp asks the leader for the stream's state. It creates a missing stream.
func (l *Log) lookUp(ctx context.Context) (*jetstream.StreamInfo, error) {
	stream, err := l.find(ctx, l.stream)
	if errors.Is(err, jetstream.ErrStreamNotFound) {
		stream, err = l.create(ctx)
	}
	if errors.Is(err, nats.ErrNoResponders) {
		return nil, fmt.Errorf("JetStream is starting or is not enabled (nats-server --jetstream), or SLUICE_CLUSTER_DOMAIN is wrong: %w", err)
	}
	if err != nil {
		return nil, err
	}
	info, err := fromLeader(stream)
	if err != nil {
		return nil, err
	}
	l.noteLimits(info.Config)
	l.streamReplicas.Store(int64(info.Config.Replicas))
	l.checkVersions(info)
	return info, nil
}

// noteLimits keeps the limits that a commit must fit. The follower looks the stream up at each
// heartbeat and reconnect, so they stay current.
func (l *Log) noteLimits(config jetstream.StreamConfig) {
	messageBytes := l.conn.client().MaxPayload()
	if config.MaxMsgSize > 0 {
		messageBytes = min(messageBytes, int64(config.MaxMsgSize))
	}
	l.maxMessageBytes.Store(messageBytes)
	l.maxBytes.Store(config.MaxBytes)
}

// fromLeader returns the state that came with a stream. During an election a replica may
// answer, with a state that is behind.
func fromLeader(stream jetstream.Stream) (*jetstream.StreamInfo, error) {
	info := stream.CachedInfo()
	if info.Config.Replicas > 1 && (info.Cluster == nil || info.Cluster.Leader == "") {
		return nil, fmt.Errorf("%w: the stream has no leader", ErrUnavailable)
	}
	return info, nil
}

func (l *Log) find(ctx context.Context, name string) (jetstream.Stream, error) {
	client := l.conn.client()
	ctx, cancel := client.awaitAnswer(ctx, requestTimeout)
	defer cancel()
	return client.js.Stream(ctx, name)
}

func (l *Log) createStream(ctx context.Context, config jetstream.StreamConfig) (jetstream.Stream, error) {
	client := l.conn.client()
	ctx, cancel := client.awaitAnswer(ctx, requestTimeout)
	defer cancel()
	return client.js.CreateStream(ctx, config)
}

// create makes the stream, unless one in another domain has its subject (R864).
func (l *Log) create(ctx context.Context) (jetstream.Stream, error) {
	if _, err := l.publish(ctx, newProbe(l.subject())); errorCode(err) != 0 {
		stream, err := l.find(ctx, l.stream) // another node may have been faster
		if errors.Is(err, jetstream.ErrStreamNotFound) {
			err = errOtherStream
		}
		return stream, err
	}
	stream, err := l.createStream(ctx, jetstream.StreamConfig{
		Name:               l.stream,
		Description:        "History of a Sluice cluster",
		Subjects:           []string{l.subject()},
		Storage:            jetstream.FileStorage,
		MaxBytes:           l.cfg.MaxBytes,
		MaxAge:             l.cfg.MaxAge,
		Replicas:           l.replicas(),
		RePublish:          &jetstream.RePublish{Source: l.subject(), Destination: l.liveSubject()},
		AllowDirect:        true,
		AllowAtomicPublish: true,
		AllowMsgTTL:        true,
		DenyDelete:         true, // a hole must mean that a message expired
		Metadata:           map[string]string{keyID: rand.Text()},
	})
	if errors.Is(err, jetstream.ErrStreamNameAlreadyInUse) { // another node was faster
		return l.find(ctx, l.stream)
	}
	if errorCode(err) == codeInvalidJSON { // it does not know allow_atomic
		return nil, fmt.Errorf("create it%s: %w", l.upgradeAdvice(), err)
	}
	if err != nil {
		return nil, fmt.Errorf("create it with %d bytes (SLUICE_HISTORY) and %d replicas (SLUICE_CLUSTER_REPLICAS): %w",
			l.cfg.MaxBytes, l.replicas(), err)
	}
	l.cfg.Logger.Info("created the JetStream stream", "stream", l.stream, "replicas", stream.CachedInfo().Config.Replicas)
	return stream, nil
}

func (l *Log) replicas() int {
	client := l.conn.client()
	// The name is also empty while the client is disconnected.
	if client.ConnectedClusterName() == "" && client.IsConnected() {
		return cmp.Or(l.cfg.Replicas, 1)
	}
	return cmp.Or(l.cfg.Replicas, 3)
}

// raiseGeneration gives a restored stream the identity that follows old. Every
// node that notices the restore writes the same value, and later nodes read it.
func (l *Log) raiseGeneration(ctx context.Context, config jetstream.StreamConfig, old identity) error {
	if config.Metadata == nil {
		config.Metadata = map[string]string{}
	}
	config.Metadata[keyGeneration] = strconv.Itoa(old.generation + 1)
	return l.updateStream(ctx, config)
}

// raiseAge gives the stream, and config, the age limit that the operator has set,
// if that keeps events for longer (R4780).
func (l *Log) raiseAge(ctx context.Context, config *jetstream.StreamConfig, denied []permission) error {
	old := config.MaxAge
	if !l.cfg.RaiseAge || old == 0 || old >= l.cfg.MaxAge {
		return nil
	}
	config.MaxAge = l.cfg.MaxAge
	var err error
	if update := l.updatePermission(); slices.Contains(denied, update) { // NATS would not answer
		err = fmt.Errorf("the NATS user lacks permission to %s %s", update.verb, update.subject)
	} else {
		err = l.updateStream(ctx, *config)
	}
	if err != nil {
		return fmt.Errorf(`SLUICE_HISTORY_AGE: cannot raise the stream's age limit from %s to %s; use "nats stream edit", or unset the variable: %w`,
			old, config.MaxAge, err)
	}
	l.cfg.Logger.Info("raised the age limit of the JetStream stream", "stream", l.stream, "from", old, "to", config.MaxAge)
	return nil
}

func (l *Log) updateStream(ctx context.Context, config jetstream.StreamConfig) error {
	client := l.conn.client()
	ctx, cancel := client.awaitAnswer(ctx, requestTimeout)
	defer cancel()
	_, err := client.js.UpdateStream(ctx, config)
	return err
}
