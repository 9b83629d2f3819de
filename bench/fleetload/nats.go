package fleetload

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io/fs"
	"path/filepath"
	"strconv"

	"github.com/sluice-relay/sluice/bench/load"
)

const (
	natsConnect = `CONNECT {"verbose":false,"pedantic":false}` + "\r\n"

	// JetStream stores the subjects under storedPrefix, and answers an agent at its
	// name under inboxPrefix.
	storedPrefix, inboxPrefix = "in.", "_INBOX."
)

// nats has the subjects TEAM.SESSION.q for questions and TEAM.SESSION.e for others.
type nats struct{}

func (nats) greet(m *load.Member, r role, _ string) {
	team := name('t', r.team)
	greetNATS(m, [...]string{"", team + "." + r.topic() + ".*", team + ".>", "*.*.q", ">"}[r.part])
}

// greetNATS subscribes a member to a subject, unless that is empty.
func greetNATS(m *load.Member, subject string) {
	text := natsConnect
	if subject != "" {
		text += "SUB " + subject + " 1\r\n"
	}
	m.Request = load.Upgrade("/", "")
	m.After, m.Ready = load.Messages(text+"PING\r\n"), "PONG"
	m.Packed = true
}

func (nats) wrap(dst, event []byte, agent role, question bool) []byte {
	return appendPayload(appendSubject(append(dst, "PUB "...), agent, question), event)
}

func appendSubject(dst []byte, agent role, question bool) []byte {
	dst = appendName(dst, 't', agent.team)
	dst = appendName(append(dst, '.'), 's', agent.agent)
	if question {
		return append(dst, ".q"...)
	}
	return append(dst, ".e"...)
}

// appendPayload ends a PUB.
func appendPayload(dst, payload []byte) []byte {
	dst = strconv.AppendInt(append(dst, ' '), int64(len(payload)), 10)
	return append(append(append(dst, "\r\n"...), payload...), "\r\n"...)
}

// jetStream is NATS with a stream on disk for each team. A stream republishes what it
// has stored to the subjects of nats, with its sequence number. So a consumer
// could resume from the stream, and the server needs no JetStream consumer for each.
type jetStream struct {
	acked bool // agents ask for an acknowledgement of each event
}

func (j jetStream) greet(m *load.Member, r role, _ string) {
	team, inbox := name('t', r.team), ""
	if j.acked {
		inbox = inboxPrefix + name('a', r.agent)
	}
	greetNATS(m, [...]string{inbox, team + "." + r.topic() + ".*", team + ".>", team + ".*.q", team + ".>"}[r.part])
}

func (j jetStream) wrap(dst, event []byte, agent role, question bool) []byte {
	dst = appendSubject(append(dst, "PUB "+storedPrefix...), agent, question)
	if j.acked {
		dst = appendName(append(dst, " "+inboxPrefix...), 'a', agent.agent)
	}
	return appendPayload(dst, event)
}

func (jetStream) frame(dst, message []byte) []byte { return load.AppendBinary(dst, message) }

// ack is how a success begins. A refusal begins with its error.
func (jetStream) ack() string { return `{"stream":` }

func (jetStream) prepare(ctx context.Context, at asker, shape Shape) error {
	return createStreams(ctx, at, shape, deployedHistoryBytes)
}

// createStreams gives each team a stream, with an equal part of maxBytes.
func createStreams(ctx context.Context, at asker, shape Shape, maxBytes int64) error {
	const config = `{"name":"%[1]s","subjects":["%[2]s%[1]s.>"],"storage":"file","persist_mode":"async","max_bytes":%[3]d,` +
		`"republish":{"src":"%[2]s%[1]s.>","dest":"%[1]s.>"}}`
	for i := range shape.Teams {
		team := name('t', i)
		_, err := askJetStream(ctx, at, "STREAM.CREATE."+team, fmt.Sprintf(config, team, storedPrefix, maxBytes/int64(shape.Teams)))
		if err != nil {
			return err
		}
	}
	return nil
}

// verify counts the streams' messages, and the events in their files.
func (jetStream) verify(ctx context.Context, at asker, shape Shape, dir string, events int) error {
	stored := 0
	for i := range shape.Teams {
		state, err := askJetStream(ctx, at, "STREAM.INFO."+name('t', i), "")
		if err != nil {
			return err
		}
		stored += state.Messages
	}
	if stored != events {
		return fmt.Errorf("the streams have %d of %d events", stored, events)
	}
	// The last events may not have been written yet.
	size, err := blockBytes(dir)
	if err == nil && size < int64(events)*minHeadBytes {
		err = fmt.Errorf("the streams' files have only %d bytes for %d events", size, events)
	}
	return err
}

// blockBytes returns the size of the files under dir in which JetStream keeps messages.
func blockBytes(dir string) (size int64, err error) {
	err = filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || filepath.Ext(path) != ".blk" {
			return err
		}
		info, err := entry.Info()
		if err == nil {
			size += info.Size()
		}
		return err
	})
	return size, err
}

// streamState is what a stream holds.
type streamState struct {
	Messages int
	First    int `json:"first_seq"`
	Last     int `json:"last_seq"`
}

// askJetStream makes a request about a stream, and returns its state.
func askJetStream(ctx context.Context, at asker, operation, body string) (_ streamState, err error) {
	request := appendPayload([]byte(natsConnect+"SUB answer 1\r\nPUB $JS.API."+operation+" answer"), []byte(body))
	var reply struct {
		Error *struct{ Description string }
		State streamState
	}
	_, err = at.Ask(ctx, "/", string(request), func(answer []byte) bool {
		_, rest, _ := bytes.Cut(answer, []byte("MSG answer "))
		_, payload, _ := bytes.Cut(rest, []byte("\r\n"))
		return json.NewDecoder(bytes.NewReader(payload)).Decode(&reply) == nil
	})
	if err != nil {
		return streamState{}, fmt.Errorf("%s: %w", operation, err)
	}
	if reply.Error != nil {
		return streamState{}, fmt.Errorf("%s: %s", operation, reply.Error.Description)
	}
	return reply.State, nil
}
