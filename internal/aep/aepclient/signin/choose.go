package signin

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/coder/websocket"

	"github.com/sluice-relay/sluice/internal/client"
)

const (
	// maxTokens bounds the tokens that Choose tries, because each takes a connection.
	maxTokens = 16
	// askTimeout bounds one question to the relay.
	askTimeout = 15 * time.Second
)

// Address returns the address of a relay's board, without a token.
func Address(r *client.Relay) string { return r.URL("/", nil) }

// signedIn returns the address that signs in with a token, which may be empty.
func signedIn(address, token string) string {
	if token == "" {
		return address
	}
	return address + "#token=" + url.QueryEscape(token)
}

// Choice is a token for the board, and what it may do besides observing. The zero
// value is no token.
type Choice struct {
	Token            string
	Control, Operate bool
}

// Choose checks that the relay serves the board, and returns the token that suits
// it best: one without operate, then one with control, then the first (R1144).
// Without tokens it returns the zero Choice. If none may observe, the error is
// that of the first.
func Choose(ctx context.Context, r *client.Relay, tokens []string) (Choice, error) {
	if err := findBoard(ctx, r); err != nil {
		return Choice{}, err
	}
	var best Choice
	var refusal error
	for _, token := range tokens[:min(len(tokens), maxTokens)] {
		switch c, err := rights(ctx, r, token); {
		case err != nil:
			refusal = cmp.Or(refusal, err)
		case c.Control && !c.Operate:
			return c, nil
		case best.Token == "", best.Operate && !c.Operate, best.Operate == c.Operate && c.Control && !best.Control:
			best = c
		}
	}
	if best.Token != "" {
		return best, nil
	}
	return Choice{}, refusal
}

// findBoard asks for one of the board's files, as a browser would.
func findBoard(ctx context.Context, r *client.Relay) error {
	if strings.HasPrefix(r.String(), "unix:") {
		return errors.New("a browser cannot reach a Unix socket: use the relay's http or https address")
	}
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, r.URL("/board/icon.svg", nil), nil)
	if err != nil {
		return err
	}
	req.Close = true // the socket that follows cannot reuse the connection, and may need its room
	resp, err := r.WithoutRedirects().Do(req)
	if err != nil {
		return client.WithoutURL(err)
	}
	defer func() { _ = resp.Body.Close() }()
	switch body := client.ReadAnswer(resp); resp.StatusCode {
	case http.StatusOK:
		return nil
	case http.StatusUnauthorized, http.StatusNotFound:
		return errors.New("no board at " + Address(r) + ": check the relay's version, SLUICE_BOARD and SLUICE_SURFACES, and that a proxy passes /board/")
	default:
		return client.AnswerError(resp, body, nil)
	}
}

// rights reads a token's rights from the relay's hello, which lists none for a
// token that has all (R642).
func rights(ctx context.Context, r *client.Relay, token string) (Choice, error) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	conn, err := r.WithToken(token).DialSocket(ctx)
	if err != nil {
		return Choice{}, err
	}
	defer func() { _ = conn.CloseNow() }() // a closing handshake would take a round trip
	if err := conn.Write(ctx, websocket.MessageText, []byte(`{"type":"hello","versions":["0.1"],"role":"consumer"}`)); err != nil {
		return Choice{}, client.SocketError(err)
	}
	_, text, err := conn.Read(ctx)
	if err != nil {
		return Choice{}, client.SocketError(err)
	}
	var hello struct {
		Type, Code, Detail string
		Capabilities       struct{ Experimental struct{ May []string } }
	}
	if json.Unmarshal(text, &hello) != nil || hello.Type != "hello" {
		return Choice{}, &client.Refusal{Name: client.Clean(hello.Code), Text: cmp.Or(client.Clean(hello.Detail), "it sent no hello")}
	}
	may := hello.Capabilities.Experimental.May
	has := func(right string) bool { return may == nil || slices.Contains(may, right) }
	if !has("observe") {
		return Choice{}, errors.New("the token lacks the observe right, which the board needs")
	}
	return Choice{token, has("control"), has("operate")}, nil
}
