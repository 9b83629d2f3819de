package fleetload

import (
	"bytes"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluice-relay/sluice/bench/load"
	"github.com/sluice-relay/sluice/internal/aep/aepclient/sessions"
)

// The acts that others refer to by name.
const (
	calmAct  = "calm"
	floodAct = "sockets"
)

// retryAfter keeps a refused client from spinning on the relay's cores.
const retryAfter = 50 * time.Millisecond

// act is what the noisy fleet does during one step. Immutable.
type act struct {
	name, title string
	counts      string // what noise.done counts
	floods      bool   // its rate is compared with its rate alone
	ends        bool   // by itself; otherwise with the step

	// prepare, if set, runs before the step. Then run does, once for each worker.
	prepare func(context.Context, *noise) error
	run     func(context.Context, *noise) error
	workers int
}

var acts = []act{
	{name: calmAct, title: "is calm"},
	{name: floodAct, title: "floods over 4 sockets", floods: true, run: floodSocket, workers: 4},
	{name: "requests", title: "floods with requests of 10 events, 16 at a time", floods: true, run: floodRequests, workers: 16},
	{name: "history", title: "overfills the history with gzip", counts: "ninths of the history", ends: true, prepare: packLargeEvents, run: fillHistory, workers: 1},
	{name: "questions", title: "opens questions in a loop", counts: "requests of 50", prepare: watchRows, run: openQuestions, workers: 1},
	{name: "uploads", title: "stalls uploads", counts: "stalled", ends: true, run: stallUploads, workers: 1},
	{name: "exports", title: "repeats 4 dense exports", counts: "exports", prepare: packDenseExport, run: repeatExport, workers: 4},
	{name: "sessions", title: "lists sessions after a large export", counts: "lists", prepare: exportSessions, run: listSessions, workers: 4},
	{name: "connections", title: "asks for long `/connections` and reads none", counts: "lists", ends: true, prepare: crowdFleet, run: leaveListsUnread, workers: 1},
	{name: "filters", title: "opens sockets with filters of 55 KB", counts: "sockets", ends: true, run: leakFilters, workers: 1},
}

// load returns the name of the act's samples.
func (a act) load() string { return "One fleet " + a.title }

// noise is the noisy fleet's client.
type noise struct {
	// Immutable once the act is prepared.
	*caller
	shape  Shape
	events *events
	body   []byte

	// Atomic.
	done, refused atomic.Int64
}

// noisySockets is how many sockets an act opens at most. A small fleet scales
// every act down by it.
func noisySockets(s Shape) int { return min(s.Agents, 2000) }

// scaled returns an amount of the standard fleet's act for this fleet.
func (n *noise) scaled(amount int) int { return max(1, amount*noisySockets(n.shape)/2000) }

// start runs an act until stop is called, which also closes its connections. The
// error says why the act was cut short. A refusal is no error.
func (n *noise) start(ctx context.Context, a act) (stop func() error) {
	ctx, cancel := context.WithCancel(ctx)
	errs := make([]error, a.workers)
	var workers sync.WaitGroup
	for i := range a.workers {
		workers.Go(func() {
			err := a.run(ctx, n)
			if ctx.Err() == nil {
				errs[i] = err
			}
		})
	}
	return func() error {
		defer cancel()
		if a.ends {
			defer time.AfterFunc(finishTimeout, cancel).Stop()
		} else {
			cancel()
		}
		workers.Wait()
		n.close()
		if a.ends && ctx.Err() != nil {
			return fmt.Errorf("the act had not finished %v after the step", finishTimeout)
		}
		return errors.Join(errs...)
	}
}

// count records an outcome, unless the act is over.
func (n *noise) count(ctx context.Context, err error) {
	switch {
	case ctx.Err() != nil:
	case err != nil:
		n.refused.Add(1)
	default:
		n.done.Add(1)
	}
}

// try counts a call, and waits a little if it is refused.
func (n *noise) try(ctx context.Context, call func() error) {
	err := call()
	n.count(ctx, err)
	if err != nil {
		pause(ctx, retryAfter)
	}
}

// repeat tries a call again and again.
func (n *noise) repeat(ctx context.Context, call func() error) error {
	for ctx.Err() == nil {
		n.try(ctx, call)
	}
	return nil
}

// source returns a function that makes the usual mix for the noisy team's sessions.
// Each text is valid until the next.
func (n *noise) source() func() []byte {
	e := *n.events
	e.seq = slices.Clone(e.seq)
	number := rand.Int() / 2
	size := n.shape.teamSize()
	var text []byte
	return func() []byte {
		number++
		cue, pattern, random := e.draw(number)
		text = e.appendText(text[:0], number, noisyTeam*size+int(cue.Source)%size, pattern, random)
		return text
	}
}

func floodSocket(ctx context.Context, n *noise) error {
	l, err := n.socket(noisyGrant, "hello", emitterHello)
	if err != nil {
		return err
	}
	defer context.AfterFunc(ctx, func() { _ = l.raw.NetConn().Close() })()
	go l.discard()
	next := n.source()
	for out := []byte(nil); ; out = out[:0] {
		for len(out) < 64<<10 {
			out = load.AppendMessage(out, next())
		}
		if _, err := l.raw.Write(out); err != nil {
			return fmt.Errorf("the flood ended early: %w", err)
		}
	}
}

func floodRequests(ctx context.Context, n *noise) error {
	next := n.source()
	return n.repeat(ctx, func() error {
		body := make([]byte, 0, 8<<10)
		for range 10 {
			body = append(append(body, next()...), '\n')
		}
		return n.post(ctx, noisyGrant, "/events", asEvents, body)
	})
}

// pack makes text, compressed, the body that postPacked sends.
func (n *noise) pack(text []byte) error {
	var packed bytes.Buffer
	w := gzip.NewWriter(&packed)
	_, err := w.Write(text)
	err = errors.Join(err, w.Close())
	n.body = packed.Bytes()
	return err
}

func (n *noise) postPacked(ctx context.Context, path string, header http.Header) error {
	header = header.Clone()
	header.Set("Content-Encoding", "gzip")
	return n.post(ctx, noisyGrant, path, header, n.body)
}

// packLargeEvents makes a body that inflates to a ninth of the history, which is
// just under AEP_MAX_BODY for the standard fleet.
func packLargeEvents(_ context.Context, n *noise) error {
	data := `{"result":"` + strings.Repeat("x", 60_000) + `"}`
	var text []byte
	for seq := 0; len(text) < historyBytes(n.shape)/9; seq++ {
		text = appendEvent(text, "loop", seq, "tool.completed", data)
	}
	return n.pack(text)
}

// fillHistory stores one and a half times what the history holds.
func fillHistory(ctx context.Context, n *noise) error {
	for n.done.Load() < 14 && ctx.Err() == nil {
		n.try(ctx, func() error { return n.postPacked(ctx, "/events", asEvents) })
	}
	return nil
}

// watchRows gives the noisy fleet a watcher, so that the relay makes its rows.
func watchRows(_ context.Context, n *noise) error {
	l, err := n.socket(noisyGrant, sessions.SnapshotEnd, consumerHello, watchAll)
	if err == nil {
		go l.discard()
	}
	return err
}

func openQuestions(ctx context.Context, n *noise) error {
	number := 0
	return n.repeat(ctx, func() error {
		var body []byte
		for range 50 {
			number++
			body = appendQuestion(body, fmt.Sprint("again-", number), 0)
		}
		return n.post(ctx, noisyGrant, "/events", asEvents, body)
	})
}

// stallUploads sends bodies but for their last byte. After a refusal it goes on
// with smaller ones, to take all the room that it can get.
func stallUploads(ctx context.Context, n *noise) error {
	const head = "POST /v1/logs HTTP/1.1\r\nHost: 127.0.0.1\r\nAuthorization: Bearer %s\r\nContent-Type: application/json\r\nContent-Length: %d\r\n\r\n"
	body := bytes.Repeat([]byte{' '}, 16<<20)
	for len(body) >= 64 && n.done.Load() < int64(n.scaled(100)) && ctx.Err() == nil {
		l, err := n.open(fmt.Appendf(nil, head, tokenOf(noisyGrant), len(body)))
		if err != nil {
			return err
		}
		_, err = l.Write(body[1:])
		if err == nil {
			_ = l.SetReadDeadline(time.Now().Add(retryAfter))
			_, err = l.in.Peek(1)
		}
		if errors.Is(err, os.ErrDeadlineExceeded) {
			n.done.Add(1)
			continue
		}
		n.refused.Add(1)
		_ = l.NetConn().Close()
		body = body[:len(body)/4]
	}
	return nil
}

// packDenseExport makes an export of the largest size, with as many values as fit.
// Its spans map to no event, so decoding is all that it costs.
func packDenseExport(_ context.Context, n *noise) error {
	span := `{"traceId":"` + strings.Repeat("01", 16) + `","spanId":"0101010101010101","attributes":[` + strings.Repeat(`{"key":"a"},`, 99) + `{"key":"a"}]},`
	return n.pack(exportOf(bytes.Repeat([]byte(span), n.scaled(15<<20)/len(span))))
}

func repeatExport(ctx context.Context, n *noise) error {
	return n.repeat(ctx, func() error { return n.postPacked(ctx, "/v1/traces", asExport) })
}

// exportSessions stores as many sessions at once as a Collector's batch has spans.
func exportSessions(ctx context.Context, n *noise) error {
	return n.post(ctx, noisyGrant, "/v1/traces", asExport, toolCalls(0, n.scaled(8000)))
}

func listSessions(ctx context.Context, n *noise) error {
	return n.repeat(ctx, func() error { return n.get(ctx, noisyGrant, "/sessions?since=1h", io.Discard) })
}

// crowdFleet connects consumers with long identities. 2,000 of them make
// /connections as long as about 100,000 ordinary ones do.
func crowdFleet(ctx context.Context, n *noise) error {
	hello := `{"type":"hello","versions":["0.1"],"role":"consumer","identity":{"agent":"dashboard","note":"` + strings.Repeat("x", 4000) + `"}}`
	for i := 0; i < noisySockets(n.shape) && ctx.Err() == nil; i++ {
		if _, err := n.socket(noisyGrant, "hello", hello); err != nil {
			n.refused.Add(1)
		}
	}
	return nil
}

func leaveListsUnread(ctx context.Context, n *noise) error {
	request := fmt.Appendf(nil, "GET /connections HTTP/1.1\r\nHost: 127.0.0.1\r\nAuthorization: Bearer %s\r\n\r\n", tokenOf(noisyGrant))
	for i := 0; i < n.scaled(80) && ctx.Err() == nil; i++ {
		l, err := n.open(request)
		if err != nil {
			return err
		}
		n.count(ctx, l.expect(http.StatusOK))
	}
	return nil
}

// leakFilters opens sockets whose filters each name 5,000 other agents.
func leakFilters(ctx context.Context, n *noise) error {
	var agents []string
	for i := range 5000 {
		agents = append(agents, fmt.Sprintf(`"%d-@"`, i))
	}
	subscribe := `{"type":"subscribe","id":"a","filter":{"agent":[` + strings.Join(agents, ",") + `]}}`
	for i := 0; i < noisySockets(n.shape) && ctx.Err() == nil; i++ {
		_, err := n.socket(noisyGrant, "subscribed", consumerHello, strings.ReplaceAll(subscribe, "@", fmt.Sprint(i)))
		n.count(ctx, err)
	}
	return nil
}
