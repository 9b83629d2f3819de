package publish

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"time"

	"github.com/sluice-relay/sluice/internal/client"
)

// cursorTimeout is short, because nothing is sent while the question is open.
const cursorTimeout = 5 * time.Second

// Lost reports whether the relay has lost the events up to a cursor that
// Socket.OnCursor got (R839). Events that retention has removed are not lost. The
// error is a *client.Refusal if asking again would not help.
func Lost(ctx context.Context, relay *client.Relay, cursor string) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, cursorTimeout)
	defer cancel()
	req, err := relay.Request(ctx, http.MethodGet, "/cursor", url.Values{"cursor": {cursor}}, nil)
	if err != nil {
		return false, err
	}
	res, err := relay.HTTP.Do(req)
	if err != nil {
		return false, client.WithoutURL(err)
	}
	defer func() { _ = res.Body.Close() }()
	body := client.ReadAnswer(res)
	if res.StatusCode != http.StatusOK {
		return false, client.AnswerError(res, body, nil)
	}
	var status struct{ State string }
	_ = json.Unmarshal(body, &status) // leaves no state
	switch status.State {
	case "held", "expired":
		return false, nil
	case "lost":
		return true, nil
	}
	return false, &client.Refusal{Status: res.StatusCode, Text: fmt.Sprintf("unknown state of a cursor: %.40q", status.State)}
}
