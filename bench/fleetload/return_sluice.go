package fleetload

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"path/filepath"

	"github.com/sluice-relay/sluice/bench/server"
)

// returnHistoryBytes is what the relay and NATS keep.
const returnHistoryBytes = 1 << 30

// cursorRelay is the relay with readers that follow over SSE with a cursor, as the
// public clients do.
type cursorRelay struct {
	cluster bool // two nodes on one NATS server, instead of one on SQLite

	issuer
	client *http.Client // of the publisher
	header http.Header
}

func (c *cursorRelay) prepare(ctx context.Context, s *server.Server, d *deployment) ([]string, error) {
	access := filepath.Join(s.Dir, "access.toml")
	env := []string{"SLUICE_ACCESS=" + access, fmt.Sprintf("SLUICE_HISTORY=%dMiB", returnHistoryBytes>>20), "SLUICE_DELAY=250ms"}
	if err := c.writeAccess(access); err != nil || !c.cluster {
		return env, err
	}
	addr, err := d.startStore(ctx, s, server.JetStream(""))
	if err != nil {
		return nil, err
	}
	env = append(env, "SLUICE_CLUSTER=nats://"+addr)
	first, err := s.StartBeside(ctx, server.Spec{Program: s.Spec.Program, TLS: true, Env: env}, true)
	if err != nil {
		return nil, err
	}
	d.nodes = append(d.nodes, first)
	return env, nil
}

func (c *cursorRelay) open(ctx context.Context, _ *Return, at *server.Server) error {
	token, err := c.sign("agents", "publish", "")
	c.client = clientOf(ctx, at)
	c.header = withToken(asEvents, token)
	return err
}

func (c *cursorRelay) token(user string, r role) (string, error) {
	return c.sign(user, "observe", r.filter())
}

func (*cursorRelay) follow(ctx context.Context, at *server.Server, r *reader) error {
	conn, err := dialNode(ctx, at)
	if err != nil {
		return err
	}
	const request = "GET /stream?cursor=%s HTTP/1.1\r\nHost: %s\r\nAuthorization: Bearer %s\r\n\r\n"
	if _, err := fmt.Fprintf(conn, request, cmp.Or(string(r.position.text), "now"), at.Addr, r.token); err != nil {
		return err
	}
	response, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil {
		return err
	}
	if response.StatusCode != http.StatusOK {
		return errors.New(response.Status)
	}
	return readStream(bufio.NewReader(response.Body), r)
}

// readStream reads server-sent events until that fails. It keeps only the head
// of each, and drops a last line without its end, which may be half a cursor.
func readStream(lines *bufio.Reader, r *reader) error {
	var data []byte
	for {
		line, err := lines.ReadSlice('\n')
		if text, ok := bytes.CutPrefix(line, []byte("data: ")); ok {
			data = append(data[:0], text[:min(len(text), minHeadBytes)]...)
		}
		// An event counts with its id, which follows it. The opening has an id too.
		if cursor, ok := bytes.CutPrefix(line, []byte("id: ")); ok && err == nil {
			r.position.text = append(r.position.text[:0], cursor[:len(cursor)-1]...)
			r.setOpen(true)
			r.receive(data)
			data = data[:0]
		}
		for errors.Is(err, bufio.ErrBufferFull) {
			_, err = lines.ReadSlice('\n')
		}
		if err != nil {
			return err
		}
	}
}

func (c *cursorRelay) publish(ctx context.Context, at *server.Server, batch []publication) error {
	var body []byte
	for _, p := range batch {
		body = append(append(body, p.text...), '\n')
	}
	return exchange(ctx, c.client, http.MethodPost, "https://"+at.Addr+"/events", c.header, body, io.Discard)
}
