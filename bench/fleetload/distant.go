package fleetload

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"sync"
	"time"

	"github.com/coder/websocket"

	"github.com/sluice-relay/sluice/bench/server"
)

// distantSync is what the form Distant adds to each sync, as a cloud's disk does.
const distantSync = 2 * time.Millisecond

// distantServers are the contestants in the form Distant.
var distantServers = []contestant{delayedRelay(streamDelay, firstStreamRate)}

const (
	// joinTimeout bounds the connecting of the second fleet.
	joinTimeout = 10 * time.Second

	// askingSession, with a question's number, names the session that asks it.
	askingSession = "asking-"

	// questionFormat takes the session, the seq and the time.
	questionFormat = `{"aep":"0.1","id":"%s.%d","type":"attention.requested","time":%q,"source":"aep://extra-host/agent","agent":"extra",` +
		`"session":%[1]q,"seq":%[2]d,"capture":"redacted","data":{"kind":"permission","prompt":"Deploy?"}}`
)

// quietFleet is the second fleet of the form Distant, for one step. In other forms it is nil.
type quietFleet struct {
	asker, consumer *websocket.Conn
	length          time.Duration
	questions       *series
	seq             int // of its questions: each step asks in the same sessions
}

// secondFleet connects an agent and a consumer of its questions.
func (s *stage) secondFleet(ctx context.Context, length time.Duration) (q *quietFleet, err error) {
	if s.form != Distant {
		return nil, nil
	}
	ctx, cancel := context.WithTimeout(ctx, joinTimeout)
	defer cancel()
	q = &quietFleet{length: length, questions: newSeries(quietQuestions, length), seq: s.asked}
	s.asked++
	relay, grant := s.trial.Server, name('t', s.shape.Teams)
	q.asker, err = openSocket(ctx, relay, grant, "hello", emitterHello)
	if err != nil {
		return nil, err
	}
	q.consumer, err = openSocket(ctx, relay, grant, "subscribed", consumerHello, `{"type":"subscribe","id":"a","filter":{"type":"attention.requested"}}`)
	if err != nil {
		return nil, errors.Join(err, q.asker.CloseNow())
	}
	return q, nil
}

// openSocket opens a WebSocket, sends the texts, and reads up to the first frame of the type ready.
func openSocket(ctx context.Context, relay *server.Server, grant, ready string, texts ...string) (*websocket.Conn, error) {
	config := relay.TLS()
	config.CurvePreferences = []tls.CurveID{tls.X25519} // the cheapest: handshakes are not measured
	ws, _, err := websocket.Dial(ctx, "wss://"+relay.Addr+"/socket", &websocket.DialOptions{
		HTTPClient: &http.Client{Transport: &http.Transport{TLSClientConfig: config}},
		HTTPHeader: withToken(http.Header{}, tokenOf(grant)),
	})
	if err != nil {
		return nil, err
	}
	for _, text := range texts {
		err = errors.Join(err, ws.Write(ctx, websocket.MessageText, []byte(text)))
	}
	var frame []byte
	for err == nil && !bytes.Contains(frame, []byte(`"type":"`+ready+`"`)) {
		_, frame, err = ws.Read(ctx)
		if bytes.Contains(frame, []byte(`"type":"error"`)) {
			err = errors.New(string(frame))
		}
	}
	if err != nil {
		_ = ws.CloseNow()
		return nil, fmt.Errorf("a socket of %s: %w", grant, err)
	}
	return ws, nil
}

// start asks questions from a time on. wait returns how long they took, and disconnects.
func (q *quietFleet) start(ctx context.Context, at time.Time, drain time.Duration) (wait func() Sample) {
	if q == nil {
		return func() Sample { return Sample{} }
	}
	ctx, cancel := context.WithDeadline(ctx, at.Add(q.length+drain))
	go readUntil(ctx, q.asker, func([]byte) {}) // to answer pings
	go readUntil(ctx, q.consumer, q.noteQuestion)
	var asking sync.WaitGroup
	asking.Go(func() {
		q.questions.play(ctx, at, func(i int) {
			question := fmt.Appendf(nil, questionFormat, fmt.Sprint(askingSession, i), q.seq, time.Now().UTC().Format(time.RFC3339))
			if err := q.asker.Write(ctx, websocket.MessageText, question); err != nil {
				q.questions.end(i, err)
			}
		})
	})
	return func() Sample {
		defer cancel()
		asking.Wait()
		return q.questions.sample(ctx, at)
	}
}

// readUntil passes on each message of a socket, and closes it when ctx ends.
func readUntil(ctx context.Context, ws *websocket.Conn, take func(frame []byte)) {
	for {
		_, frame, err := ws.Read(ctx)
		if err != nil {
			_ = ws.CloseNow()
			return
		}
		take(frame)
	}
}

// noteQuestion ends a question's operation if the frame names its session.
func (q *quietFleet) noteQuestion(frame []byte) {
	_, rest, _ := bytes.Cut(frame, []byte(`"session":"`+askingSession))
	digits, _, _ := bytes.Cut(rest, []byte(`"`))
	if number, err := strconv.Atoi(string(digits)); err == nil {
		q.questions.end(number, nil)
	}
}
