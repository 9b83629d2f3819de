package fleetload

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/sluice-relay/sluice/bench/load"
)

const centrifugoPath = "/connection/websocket"

// centrifugo has no wildcards, so one message publishes an event to each of its
// channels.
type centrifugo struct{}

func (centrifugo) greet(m *load.Member, r role, _ string) {
	m.Request, m.Packed = load.Upgrade(centrifugoPath, ""), true
	m.After, m.Ready = load.Messages(`{"id":1,"connect":{}}`), `"connect"`
	if r.part != publishes {
		m.After = append(m.After, load.Messages(`{"id":2,"subscribe":{"channel":"`+r.topic()+`"}}`)...)
		m.Ready = `"id":2,"subscribe"`
	}
}

func (centrifugo) wrap(dst, event []byte, agent role, question bool) []byte {
	for _, agent.part = range []part{followsQuestions, followsSession, followsTeam, followsEverything} {
		if question || agent.part != followsQuestions {
			dst = append(append(dst, `{"id":3,"publish":{"channel":"`...), agent.topic()...)
			dst = append(append(append(dst, `","data":`...), event...), "}}\n"...)
		}
	}
	return dst[:len(dst)-1]
}

// command is a command of Centrifugo's Protobuf protocol. The numbers are those of
// client.proto in github.com/centrifugal/protocol.
type command struct {
	id    byte // which the reply repeats
	field byte // of the request in Command; the result in Reply has the next
}

var (
	connectCommand   = command{id: 1, field: 4}
	subscribeCommand = command{id: 2, field: 5}
	publishCommand   = command{id: 3, field: 7}
	// lastCommand ends the publications of an event, so that it has one reply to count.
	lastCommand = command{id: 4, field: 7}
)

// Protobuf's keys: of the id, and the wire type of a field with a length.
const idKey, withLength = 1 << 3, 2

// append appends the command after its length. fields are the request's first,
// such as a channel and data.
func (c command) append(dst []byte, fields ...[]byte) []byte {
	size := 0
	for _, field := range fields {
		size += fieldBytes(len(field))
	}
	dst = binary.AppendUvarint(dst, uint64(2+fieldBytes(size)))
	dst = binary.AppendUvarint(append(dst, idKey, c.id, c.field<<3|withLength), uint64(size))
	for i, field := range fields {
		dst = binary.AppendUvarint(append(dst, byte(i+1)<<3|withLength), uint64(len(field)))
		dst = append(dst, field...)
	}
	return dst
}

// fieldBytes returns the size of a field with its key and length.
func fieldBytes(length int) int { return 1 + protowire.SizeBytes(length) }

// success returns how a reply without an error begins.
func (c command) success() string { return string([]byte{idKey, c.id, (c.field+1)<<3 | withLength}) }

// centrifugoHistory is Centrifugo with a history for each channel, and with
// Protobuf, so that it parses no event.
type centrifugoHistory struct {
	teams bool // consumers follow teams and questions too, and not only sessions
}

func (centrifugoHistory) greet(m *load.Member, r role, _ string) {
	m.Request, m.Packed = load.Upgrade(centrifugoPath+"?format=protobuf", ""), true
	commands := connectCommand.append(nil)
	m.Ready = connectCommand.success()
	if r.part != publishes {
		commands = subscribeCommand.append(commands, []byte(r.fleetTopic()))
		m.Ready = subscribeCommand.success()
	}
	m.After = load.AppendBinary(nil, commands)
}

func (c centrifugoHistory) wrap(dst, event []byte, agent role, question bool) []byte {
	var channel [16]byte
	if c.teams && question {
		agent.part = followsQuestions
		dst = publishCommand.append(dst, []byte(agent.fleetTopic()), event)
	}
	if c.teams {
		dst = publishCommand.append(dst, appendName(channel[:0], 't', agent.team), event)
	}
	return lastCommand.append(dst, appendName(channel[:0], 's', agent.agent), event)
}

func (centrifugoHistory) frame(dst, message []byte) []byte {
	return load.AppendBinary(dst, message)
}

func (centrifugoHistory) ack() string { return lastCommand.success() }

// prepare has nothing to do: the history is in the configuration.
func (centrifugoHistory) prepare(context.Context, asker, Shape) error { return nil }

// verify reads the last event back from the history of its session.
func (centrifugoHistory) verify(ctx context.Context, at asker, shape Shape, _ string, events int) error {
	last := events - 1
	cue, _, _ := shape.cue(last, 0)
	channel := name('s', int(cue.Source))
	request := `{"id":1,"connect":{}}` + "\n" + `{"id":2,"history":{"channel":"` + channel + `","limit":1,"reverse":true}}`
	answer, err := at.Ask(ctx, centrifugoPath, request, func(answer []byte) bool { return bytes.Contains(answer, []byte(`{"id":2,`)) })
	if err != nil {
		return err
	}
	if !bytes.Contains(answer, appendPadded([]byte(`"id":"bench-`), uint64(load.Mark(last)), 10)) {
		return fmt.Errorf("the channel %s lacks its last event: %.400q", channel, answer)
	}
	return nil
}
