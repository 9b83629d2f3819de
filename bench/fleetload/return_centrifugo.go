package fleetload

import (
	"bytes"
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"io"
	"iter"
	"net/http"

	"github.com/coder/websocket"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/sluice-relay/sluice/bench/server"
)

// Numbers of fields in client.proto of github.com/centrifugal/protocol, by message.
const (
	replyError         = 2
	replyPush          = 4
	replyConnect       = 5
	connectToken       = 1
	connectSubs        = 3
	connectResultSubs  = 6
	mapKey             = 1
	mapValue           = 2
	subscribeRecover   = 3
	subscribeEpoch     = 6
	subscribeOffset    = 7
	resultEpoch        = 6
	resultPublications = 7
	resultOffset       = 9
	pushPublication    = 4
	publicationData    = 4
	publicationOffset  = 6
)

// centrifugoQueueBytes is the server's queue for a client, which bounds a message.
const centrifugoQueueBytes = 16 << 20

// centrifugoRecovery is Centrifugo with readers that recover from their offsets. A token
// subscribes its reader, so connecting and recovering take one command.
type centrifugoRecovery struct {
	redis bool // the history is in Redis, and outlasts a restart

	teams    bool
	parallel bool         // a request's commands
	secret   string       // signs the tokens, and is the key of the server's API
	client   *http.Client // of the publisher
}

func (c *centrifugoRecovery) prepare(ctx context.Context, s *server.Server, d *deployment) ([]string, error) {
	c.secret = rand.Text()
	env := []string{"CENTRIFUGO_CLIENT_TOKEN_HMAC_SECRET_KEY=" + c.secret, "CENTRIFUGO_HTTP_API_KEY=" + c.secret}
	if !c.redis {
		return env, nil
	}
	addr, err := d.startStore(ctx, s, server.Redis())
	return append(env, "CENTRIFUGO_ENGINE_TYPE=redis", "CENTRIFUGO_ENGINE_REDIS_ADDRESS="+addr), err
}

func (c *centrifugoRecovery) open(ctx context.Context, o *Return, at *server.Server) error {
	c.teams = o.Teams
	c.parallel = c.redis && o.backlog == nil // a single channel would need a request for each event
	c.client = clientOf(ctx, at)
	return nil
}

func (c *centrifugoRecovery) token(user string, r role) (string, error) {
	return signJWT("HS256", fmt.Sprintf(`{"sub":%q,"channels":[%q]}`, user, r.topic()), func(text []byte) ([]byte, error) {
		mac := hmac.New(sha256.New, []byte(c.secret))
		mac.Write(text)
		return mac.Sum(nil), nil
	})
}

func (c *centrifugoRecovery) follow(ctx context.Context, at *server.Server, r *reader) error {
	url := "wss://" + at.Addr + centrifugoPath + "?format=protobuf"
	conn, _, err := websocket.Dial(ctx, url, &websocket.DialOptions{HTTPClient: clientOf(ctx, at)})
	if err != nil {
		return err
	}
	defer func() { _ = conn.CloseNow() }()
	conn.SetReadLimit(centrifugoQueueBytes)
	if err := conn.Write(ctx, websocket.MessageBinary, c.connect(r)); err != nil {
		return err
	}
	var buffer bytes.Buffer
	for {
		_, next, err := conn.Reader(context.Background()) // the end of ctx closes the socket
		if err != nil {
			return err
		}
		if err := readReplies(&buffer, next); err != nil {
			return err
		}
		for message := buffer.Bytes(); len(message) > 0; {
			reply, size := protowire.ConsumeBytes(message)
			if size < 0 {
				return protowire.ParseError(size)
			}
			if err := c.handle(r, reply); err != nil {
				return err
			}
			message = message[size:]
		}
	}
}

// readReplies replaces the buffer's contents with a message. A connection's first reply has
// the whole backlog, so a new buffer gets that size at once. To grow by doubling would cost
// a crowd gigabytes, and CPU time that the server needs.
func readReplies(buffer *bytes.Buffer, message io.Reader) error {
	buffer.Reset()
	if buffer.Cap() == 0 {
		if _, err := io.CopyN(buffer, message, binary.MaxVarintLen32); err != nil {
			return err
		}
		size, _ := protowire.ConsumeVarint(buffer.Bytes())
		buffer.Grow(int(min(size, centrifugoQueueBytes)) + bytes.MinRead)
	}
	_, err := buffer.ReadFrom(message)
	return err
}

// connect returns a reader's only command.
func (*centrifugoRecovery) connect(r *reader) []byte {
	request := protobuf{}.with(connectToken, []byte(r.token))
	if p := r.position; p.text != nil {
		from := protobuf{}.withNumber(subscribeRecover, 1).with(subscribeEpoch, p.text).withNumber(subscribeOffset, p.offset)
		request = request.with(connectSubs, protobuf{}.with(mapKey, []byte(r.role.topic())).with(mapValue, from))
	}
	return protowire.AppendBytes(nil, protobuf{idKey, connectCommand.id}.with(protowire.Number(connectCommand.field), request))
}

func (*centrifugoRecovery) handle(r *reader, reply protobuf) error {
	receive := func(p protobuf) {
		r.position.offset = p.number(publicationOffset)
		r.receive(p.field(publicationData))
	}
	if refusal := reply.field(replyError); refusal != nil {
		return fmt.Errorf("refused: %q", refusal)
	}
	if result := reply.field(replyConnect).field(connectResultSubs).field(mapValue); result != nil {
		r.position = position{bytes.Clone(result.field(resultEpoch)), result.number(resultOffset)}
		for p := range result.fields(resultPublications) {
			receive(p)
		}
		r.setOpen(true)
	}
	if p := reply.field(replyPush).field(pushPublication); p != nil {
		receive(p)
	}
	return nil
}

// publish uses the server's API. With Redis, a request's commands run in parallel and
// share round trips. To keep the order, a channel's n-th event then goes in the n-th request.
func (c *centrifugoRecovery) publish(ctx context.Context, at *server.Server, batch []publication) error {
	var requests [][]byte
	turns := map[string]int{}
	for _, p := range batch {
		for _, channel := range c.channelsOf(p) {
			turn := turns[channel]
			if c.parallel {
				turns[channel]++
			}
			if turn == len(requests) {
				requests = append(requests, nil)
			}
			requests[turn] = fmt.Appendf(requests[turn], `,{"publish":{"channel":%q,"data":%s}}`, channel, p.text)
		}
	}
	for _, commands := range requests {
		body := fmt.Appendf(nil, `{"parallel":%t,"commands":[%s]}`, c.parallel, commands[1:])
		var answer bytes.Buffer
		err := exchange(ctx, c.client, http.MethodPost, "https://"+at.Addr+"/api/batch", http.Header{"X-Api-Key": {c.secret}}, body, &answer)
		if err != nil {
			return err
		}
		if _, refusal, found := bytes.Cut(answer.Bytes(), []byte(`"error":`)); found {
			return fmt.Errorf("refused: %.100q", refusal)
		}
	}
	return nil
}

// channelsOf returns those of an event's channels that have readers.
func (c *centrifugoRecovery) channelsOf(p publication) []string {
	channels := []string{p.agent.topic()}
	if c.teams {
		channels = append(channels, name('t', p.agent.team))
	}
	if p.question {
		channels = append(channels, role{part: followsQuestions}.topic())
	}
	return channels
}

// protobuf is an encoded message.
type protobuf []byte

func (m protobuf) with(field protowire.Number, value []byte) protobuf {
	return protowire.AppendBytes(protowire.AppendTag(m, field, protowire.BytesType), value)
}

func (m protobuf) withNumber(field protowire.Number, value uint64) protobuf {
	return protowire.AppendVarint(protowire.AppendTag(m, field, protowire.VarintType), value)
}

// fields yields the values of a repeated field, up to the first malformed one.
func (m protobuf) fields(want protowire.Number) iter.Seq[protobuf] {
	return func(yield func(protobuf) bool) {
		for rest := m; len(rest) > 0; {
			field, kind, size := protowire.ConsumeField(rest)
			if size < 0 {
				return
			}
			value := rest[protowire.SizeTag(field):size]
			if kind == protowire.BytesType {
				value, _ = protowire.ConsumeBytes(value)
			}
			if field == want && !yield(value) {
				return
			}
			rest = rest[size:]
		}
	}
}

// field returns a field's value, or nil.
func (m protobuf) field(want protowire.Number) protobuf {
	for value := range m.fields(want) {
		return value
	}
	return nil
}

func (m protobuf) number(want protowire.Number) uint64 {
	value, _ := protowire.ConsumeVarint(m.field(want))
	return value
}
