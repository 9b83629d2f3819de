package kept

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-relay/sluice/engine/client/transport"
)

const patience = 30 * time.Second

var errAway = errors.New("away")

// script is a Link whose relay is a function of the request's number, from 0.
type script struct {
	reply  func(ctx context.Context, n int) (*http.Response, error)
	takers []string
}

func (s *script) Send(ctx context.Context, _ string, _ url.Values, body []byte) (*http.Response, error) {
	var request struct{ Taker string }
	if err := json.Unmarshal(body, &request); err != nil {
		return nil, err
	}
	s.takers = append(s.takers, request.Taker)
	return s.reply(ctx, len(s.takers)-1)
}

func (*script) Refusal(*http.Response) error { return errAway }

func (*script) Worked() {}

func (*script) Retry(ctx context.Context, _ error) error {
	_ = transport.Pause(ctx, time.Second)
	return nil
}

// state returns a result whose question expires in an hour.
func state(name string) (*http.Response, error) {
	body := fmt.Sprintf(`{"state":%q,"expires_at":%q,"answer":{"option":"allow"}}`, name, time.Now().Add(time.Hour).Format(time.RFC3339))
	return &http.Response{StatusCode: http.StatusOK, Body: io.NopCloser(strings.NewReader(body))}, nil
}

func TestAnOutageIsBorneUntilTheExpiryOnlyOnceTheRelayHasTheQuestion(t *testing.T) {
	for served, want := range []time.Duration{patience, time.Hour} {
		synctest.Test(t, func(t *testing.T) {
			link := &script{reply: func(_ context.Context, n int) (*http.Response, error) {
				if n < served {
					return state(Open)
				}
				return nil, errAway
			}}
			begun := time.Now()
			_, err := Ask(t.Context(), link, Question{}, patience)
			_, isOutage := errors.AsType[*Outage](err)
			if waited := time.Since(begun); !isOutage || !errors.Is(err, errAway) || waited < want || waited > want+time.Second {
				t.Errorf("%v after %v, want an outage after %v", err, waited, want)
			}
		})
	}
}

// Covers KEPT-1.
func TestASilentRequestIsRepeatedByTheSameTaker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		link := &script{reply: func(ctx context.Context, n int) (*http.Response, error) {
			if n > 0 {
				return state(Answered)
			}
			<-ctx.Done()
			return nil, ctx.Err()
		}}
		for range 2 {
			if result, err := Ask(t.Context(), link, Question{}, patience); err != nil || result.State != Answered {
				t.Fatalf("%+v, %v", result, err)
			}
		}
		if takers := link.takers; len(takers) != 3 || takers[0] != takers[1] || takers[1] == takers[2] {
			t.Errorf("takers %q", takers)
		}
	})
}

func TestARelayThatDoesNotWaitIsNotFlooded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		link := &script{reply: func(context.Context, int) (*http.Response, error) { return state(Open) }}
		ctx, cancel := context.WithTimeout(t.Context(), 10*pollPace)
		defer cancel()
		if _, err := Ask(ctx, link, Question{}, patience); !errors.Is(err, context.DeadlineExceeded) || len(link.takers) > 11+maxQuickPolls {
			t.Errorf("%v after %d requests", err, len(link.takers))
		}
	})
}
