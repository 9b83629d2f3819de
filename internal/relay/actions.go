package relay

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/sluice-relay/sluice/internal/admin"
	"github.com/sluice-relay/sluice/internal/firehose/firehoseserver"
	"github.com/sluice-relay/sluice/internal/firehose/upstream"
	"github.com/sluice-relay/sluice/internal/surface/adminapi"
	"github.com/sluice-relay/sluice/internal/sync/syncstore"
)

// The admin listener leaves out the routes of an interface that is missing.
var _ interface {
	admin.ActionSource
	admin.HourSource
	admin.TableSource
} = (*Relay)(nil)

// Act implements admin.ActionSource. During a shutdown it only disconnects
// consumers, because the stores are about to close.
func (r *Relay) Act(ctx context.Context, who admin.Operator, action, target string) (outcome string, err error) {
	switch {
	case !r.listening.Load():
		err = errors.New("the relay is starting")
	case action == adminapi.Disconnect:
		outcome, err = r.actOnConsumer(ctx, who.Fleet, target)
	case r.draining.Load():
		err = errors.New("the relay is shutting down")
	case action == adminapi.Compact:
		outcome, err = r.compactSync(ctx)
	case action == adminapi.ConnectHost:
		outcome, err = r.actOnHost(target, (*upstream.Manager).Connect, "Connecting to ")
	case action == adminapi.BanHost:
		outcome, err = r.actOnHost(target, (*upstream.Manager).Ban, "Banned ")
	case action == adminapi.UnbanHost:
		outcome, err = r.actOnHost(target, (*upstream.Manager).Unban, "Lifted the ban on ")
	default:
		err = admin.RefusedError("There is no such action.")
	}
	if err == nil {
		r.note("action", "Operator "+who.Name()+": "+outcome)
	}
	return outcome, err
}

func (r *Relay) actOnConsumer(ctx context.Context, fleet, id string) (string, error) {
	switch consumer, err := r.disconnect(ctx, fleet, id); {
	case err != nil:
		return "", err
	case consumer == "":
		return "", admin.RefusedError("That consumer is not connected.")
	default:
		return "Disconnected " + consumer + ".", nil
	}
}

// compactSync compacts all owners, or joins a run in progress (S47). The run
// outlasts ctx.
func (r *Relay) compactSync(ctx context.Context) (string, error) {
	if r.syncStore == nil {
		return "", admin.RefusedError("The sync surface is off (SLUICE_SURFACES).")
	}
	var freed syncstore.Reclaimed
	done := make(chan error, 1)
	r.syncStore.CompactAllAsync(func(result syncstore.Reclaimed, err error) {
		if err != nil {
			r.log.Warn("could not compact the sync store", "error", err)
		} else {
			r.log.Info("sync store compacted", "events", result.DeletedEvents, "bytes", result.ReclaimedBytes)
		}
		r.tables.owners.expire()
		freed = result
		done <- err
	})
	select {
	case err := <-done:
		if err != nil {
			return "", err
		}
		return fmt.Sprintf("Compacted the sync store. Events deleted: %d, bytes freed: %d.", freed.DeletedEvents, freed.ReclaimedBytes), nil
	case <-ctx.Done():
		return "The sync store is still being compacted. The log will show the result.", nil
	}
}

// actOnHost applies one of the manager's operations to a firehose host (F70).
func (r *Relay) actOnHost(host string, do func(*upstream.Manager, string) error, did string) (string, error) {
	if r.firehose == nil || r.firehose.upstream == nil {
		return "", admin.RefusedError("This relay follows no firehose hosts (FIREHOSE_UPSTREAMS).")
	}
	if _, _, err := upstream.ParseUpstream(host); err != nil {
		// The outcome is logged, and err would quote a pasted URL with its password.
		return "", admin.RefusedError("That is not a valid host name. Enter NAME, wss://NAME or ws://localhost:PORT, without a user or a path.")
	}
	err := do(r.firehose.upstream, host)
	r.tables.hosts.expire()
	if errors.Is(err, upstream.ErrBanned) {
		return "", admin.RefusedError(host + " is banned. Unban it first.")
	}
	err = requestError(err)
	switch refused, ok := errors.AsType[*firehoseserver.RequestError](err); {
	case errors.Is(err, firehoseserver.ErrPhase):
		return "", errors.New("the firehose is not running")
	case ok:
		return "", admin.RefusedError(strings.ReplaceAll(refused.Message, "upstream: ", ""))
	case err != nil:
		return "", err
	}
	return did + host + ".", nil
}
