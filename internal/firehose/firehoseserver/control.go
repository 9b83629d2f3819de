package firehoseserver

import (
	"bytes"
	"errors"
	"fmt"
	"strconv"

	"github.com/sluice-relay/sluice/codec/http1"
	"github.com/sluice-relay/sluice/engine/serve"
)

// produce serves the producer's routes (F52).
func (s *Surface) produce(x *serve.Exchange, path string) {
	position, err := positionOf(x.Head.RawQuery, path == syncedPath || path == resetPath)
	if err != nil {
		s.refuse(x, refusedRequest, 400, "InvalidRequest", err.Error())
		return
	}
	switch path {
	case publishPath:
		s.publish(x, position)
	case batchPath:
		s.publishBatch(x, position)
	case syncedPath:
		s.control(x, func() error { return s.parts.Producer.Synced(position) })
	case resetPath:
		s.control(x, func() error { return s.parts.Producer.Reset(position) })
	case listeningPath:
		s.control(x, s.Listen)
	}
}

var errPosition = errors.New("the query needs one position, a decimal number below 2^64")

// positionOf reads the log position of a query; 0 if an optional one is absent.
func positionOf(query []byte, required bool) (uint64, error) {
	text, given := http1.QueryValue(query, "position")
	// An empty value is a mistake: taken as absent, it would skip the wait.
	for pair := range bytes.SplitSeq(query, []byte("&")) {
		given = given || string(bytes.TrimSuffix(pair, []byte("="))) == "position"
	}
	if !given && !required {
		return 0, nil
	}
	position, err := strconv.ParseUint(text, 10, 64)
	if err != nil || http1.RepeatedQuery(query, "position") != "" {
		return 0, errPosition
	}
	return position, nil
}

// control runs act in a job and answers with the producer's progress.
func (s *Surface) control(x *serve.Exchange, act func() error) {
	s.respondFromJob(x, func() ([]byte, error) {
		err := act()
		return s.progress(), err
	})
}

// progress returns the producer's state as JSON. It may block.
func (s *Surface) progress() []byte {
	p := s.parts.Producer
	synced, held := p.Progress()
	return fmt.Appendf(nil, `{"run":"%016x","listening":%t,"synced":%d,"held":%d}`, s.run, p.Phase() == PhaseListening, synced, held)
}

// Listen opens the stream to consumers (F39). It may block, and may be repeated.
func (s *Surface) Listen() error {
	p := s.parts.Producer
	if err := p.Listening(); err != nil && p.Phase() != PhaseListening {
		return err
	}
	if s.parts.Listening == nil {
		return nil
	}
	return s.parts.Listening()
}
