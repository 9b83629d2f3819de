package cluster

import (
	"cmp"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/klauspost/compress/s2"
	"github.com/nats-io/nats.go"
)

const (
	answerTimeout = 2 * time.Second
	// maxAnswerBytes bounds an unpacked answer. Answers are packed, so that a full
	// roster fits in one message of a NATS server with default settings.
	maxAnswerBytes = 16 << 20
	refusalHeader  = "Sluice-Refusal"
)

// Serve sets the handler for other nodes' requests, which it gets one at a time
// and in order. It calls reply once, from any goroutine; reply does not block.
// Before Serve, every answer is empty.
func (n *Nodes) Serve(handle func(request []byte, reply func([]byte))) { n.handler.Store(&handle) }

func (n *Nodes) onRequest(m *nats.Msg) {
	if handle := n.handler.Load(); handle != nil {
		(*handle)(m.Data, func(answer []byte) { go n.respond(m, answer) })
	} else {
		n.respond(m, nil)
	}
}

// respond sends an answer. If that fails, the node that asked reports the silence.
func (n *Nodes) respond(m *nats.Msg, answer []byte) {
	//lint:ignore SA1019 s2 is the format that released relays read.
	if errors.Is(m.Respond(s2.Encode(nil, answer)), nats.ErrMaxPayload) {
		reason := fmt.Sprintf("the answer is larger than %d bytes (max_payload of the NATS server)", n.MaxRequestBytes())
		_ = m.RespondMsg(&nats.Msg{Header: nats.Header{refusalHeader: {reason}}})
	}
}

// MaxRequestBytes returns the size of the largest request.
func (n *Nodes) MaxRequestBytes() int { return int(n.conn.client().MaxPayload()) }

// goneError says that a node is not connected to NATS, rather than slow.
type goneError struct{ error }

func (goneError) NodeGone() {}

// Ask sends a request to one node, once, and waits for the answer. After an error
// the node may or may not have received it.
func (n *Nodes) Ask(id string, request []byte) ([]byte, error) {
	m, err := n.conn.client().Request(n.subjectOf(id), request, n.answerTimeout)
	if err != nil {
		err = fmt.Errorf("node %s did not answer: %w", id, err)
		if errors.Is(err, nats.ErrNoResponders) {
			err = goneError{err}
		}
		return nil, err
	}
	if reason := m.Header.Get(refusalHeader); reason != "" {
		return nil, fmt.Errorf("node %s: %s", id, reason)
	}
	if size, _ := s2.DecodedLen(m.Data); size > maxAnswerBytes {
		return nil, fmt.Errorf("node %s: the answer is larger than %d bytes (fixed limit)", id, maxAnswerBytes)
	}
	answer, err := s2.Decode(nil, m.Data)
	if err != nil {
		return nil, fmt.Errorf("unpack the answer of node %s: %w", id, err)
	}
	return answer, nil
}

// AskAll asks all other live nodes and returns their answers by ID. With an error
// the answers are incomplete. The error has the method NodeGone if all nodes that
// are missing have no responder (R867).
func (n *Nodes) AskAll(request []byte) (map[string][]byte, error) {
	if err := n.Check(); err != nil {
		return nil, err
	}
	var (
		asking       sync.WaitGroup
		mu           sync.Mutex
		answers      = make(map[string][]byte)
		failed, gone error
	)
	for _, node := range n.List() {
		if node.Self {
			continue
		}
		asking.Go(func() {
			answer, err := n.Ask(node.ID, request)
			mu.Lock()
			defer mu.Unlock()
			if _, ok := errors.AsType[goneError](err); ok {
				gone = err
			} else if err != nil {
				failed = cmp.Or(failed, err)
			} else {
				answers[node.ID] = answer
			}
		})
	}
	asking.Wait()
	return answers, cmp.Or(failed, gone)
}
