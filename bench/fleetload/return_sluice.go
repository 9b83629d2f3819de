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
	"slices"

	"github.com/sluice-relay/sluice/bench/report"
	"github.com/sluice-relay/sluice/bench/scenario"
)

// cursorRelay is the relay with readers that follow over SSE with a cursor, as the
// public clients do.
type cursorRelay struct {
	cluster bool // two nodes on one NATS server, instead of one on SQLite

	issuer
	client *http.Client // of the publisher
	header http.Header
}

func (c *cursorRelay) start(ctx context.Context, o *Return, d *deployment) error {
	access := filepath.Join(d.dir, "access.toml")
	if err := c.writeAccess(access); err != nil {
		return err
	}
	env := []string{
		"SLUICE_ACCESS=" + access,
		fmt.Sprintf("SLUICE_HISTORY=%dMiB", deployedHistoryBytes>>20),
		fmt.Sprint("SLUICE_DELAY=", delay),
		"AEP_MAX_SESSIONS=500", // the default, which scenario.Launch overrides
	}
	nodes := 1
	if c.cluster {
		store, err := scenario.LaunchJetStream(ctx, filepath.Join(o.Peers, "nats-server"), d.dir)
		if err != nil {
			return err
		}
		d.setStore(store)
		env = append(env, "SLUICE_CLUSTER=nats://"+store.Addr)
		nodes = 2
	}
	for i := range nodes {
		data := []string{"SLUICE_DATA=" + filepath.Join(d.dir, name('n', i))}
		if err := d.addNode(ctx, o, report.TargetSluice, slices.Concat(env, data, o.Env)...); err != nil {
			return err
		}
	}
	token, err := c.sign("agents", "publish", "")
	c.client = clientOf(ctx, d.last())
	c.header = http.Header{"Authorization": {"Bearer " + token}, "Aep-Version": {"0.1"}, "Content-Type": {"application/x-ndjson"}}
	return err
}

func (c *cursorRelay) token(user string, r role) (string, error) {
	return c.sign(user, "observe", r.filter())
}

func (*cursorRelay) follow(ctx context.Context, at scenario.Server, r *reader) error {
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
	lines := bufio.NewScanner(response.Body)
	lines.Split(wholeLines)
	var data []byte
	for lines.Scan() {
		// An event counts with its id, which follows it. The opening has an id too.
		if cursor, ok := bytes.CutPrefix(lines.Bytes(), []byte("id: ")); ok {
			r.position.text = append(r.position.text[:0], cursor...)
			r.setOpen(true)
			r.receive(data)
			data = data[:0]
		} else if text, ok := bytes.CutPrefix(lines.Bytes(), []byte("data: ")); ok {
			data = append(data[:0], text[:min(len(text), minHeadBytes)]...)
		}
	}
	return cmp.Or(lines.Err(), io.EOF)
}

// wholeLines drops a last line without its end, which may be half a cursor.
func wholeLines(data []byte, _ bool) (int, []byte, error) { return bufio.ScanLines(data, false) }

func (c *cursorRelay) publish(ctx context.Context, at scenario.Server, batch []publication) error {
	var body []byte
	for _, p := range batch {
		body = append(append(body, p.text...), '\n')
	}
	_, err := postBatch(ctx, c.client, "https://"+at.Addr+"/events", c.header, body)
	return err
}
