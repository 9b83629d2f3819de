package timeline

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/sluice-relay/sluice/codec/sse"
	"github.com/sluice-relay/sluice/internal/client"
)

// silence is a replay's read timeout. A relay paces a replay only by the
// consumer's speed (R423), so it should never pause.
const silence = time.Minute

// maxLineBytes bounds an event of a replay, and a page: far more than a relay takes by
// default (AEP_MAX_BODY).
const maxLineBytes = 256 << 20

// Errors of Fetch, besides *client.Refusal, *client.Busy and network errors.
var (
	// ErrCut: the replay ended before it was complete.
	ErrCut = client.ErrReplayCut
	// ErrUnreachable: there is no relay at that address.
	ErrUnreachable = errors.New("cannot reach the relay")
	// ErrSilent: nothing came for a minute (see silence).
	ErrSilent = errors.New("the relay stopped sending during the replay")
)

// Fetch adds all of the session's events that a relay holds. Events added before an
// error are kept.
func (b *Builder) Fetch(ctx context.Context, r *client.Relay) error {
	ctx, cancel := client.WithSilenceTimeout(ctx, b.silence, ErrSilent)
	defer cancel()
	if paged, err := b.fetchPages(ctx, r, ""); paged {
		return err
	}
	return b.replay(ctx, r)
}

// replay reads from a relay without cursors, with a finite GET /stream from the
// earliest event (R165, R168, R279).
func (b *Builder) replay(ctx context.Context, r *client.Relay) error {
	session, err := json.Marshal(b.session)
	if err != nil {
		return err
	}
	query := url.Values{
		"filter": {fmt.Sprintf(`{"session":%s}`, session)},
		"from":   {fmt.Sprintf(`[{"session":%s}]`, session)},
		"live":   {"0"},
	}
	req, err := r.StreamRequest(ctx, query)
	if err != nil {
		return err
	}
	answer, err := r.Do(req)
	if err != nil {
		return requestError(ctx, err)
	}
	defer answer.Body.Close()
	if answer.StatusCode != http.StatusOK {
		return client.AnswerError(answer, client.ReadAnswer(answer), r.AEPAdvice())
	}
	if err := b.stream(client.StreamBody(answer)); err != nil {
		return requestError(ctx, err)
	}
	return nil
}

// requestError returns the cause of a cancelled request, or else err without
// its long URL.
func requestError(ctx context.Context, err error) error {
	if cause := context.Cause(ctx); cause != nil && !errors.Is(cause, context.Canceled) {
		return cause
	}
	if refused, ok := errors.AsType[*os.SyscallError](err); ok && refused.Syscall == "connect" {
		return fmt.Errorf("%w: %w", ErrUnreachable, client.KeepProxyAdvice(refused.Err, err))
	}
	return client.WithoutURL(err)
}

// stream adds the events of a stream up to its end. It returns nil if the replay is
// complete.
func (b *Builder) stream(body io.Reader) error {
	replay := client.Replay{Decoder: sse.Decoder{MaxLineBytes: maxLineBytes, MaxEventBytes: maxLineBytes}}
	return replay.ReadAll(body, func(i sse.Item) {
		switch i.Kind {
		case sse.KindEvent:
			b.Add(i.Data)
		case sse.KindComment:
			b.comment(i.Data)
		}
	})
}

// comment records a gap announcement (R274). The position follows the last
// space, since a session name may contain spaces.
func (b *Builder) comment(text []byte) {
	rest, ok := bytes.CutPrefix(text, []byte("replay-exhausted "))
	at := bytes.LastIndexByte(rest, ' ')
	if !ok || at < 0 {
		return
	}
	e, s, ok := strings.Cut(string(rest[at+1:]), ":")
	epoch, err1 := strconv.ParseInt(e, 10, 64)
	seq, err2 := strconv.ParseInt(s, 10, 64)
	if ok && err1 == nil && err2 == nil {
		b.Gap(epoch, seq)
	}
}
