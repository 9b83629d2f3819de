package fleetload

import (
	"bufio"
	"bytes"
	"context"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/nats-io/nkeys"

	"github.com/sluice-relay/sluice/bench/server"
)

// jetStreamConsumers is NATS with a stream for each team, and a consumer for each
// reader. It is the cheapest kind, as in an ordered consumer of NATS's clients: it
// pushes, needs no acknowledgements, lives in memory, and is made anew at each return.
type jetStreamConsumers struct {
	account   nkeys.KeyPair
	admin     string    // a token without limits
	publisher *natsConn // nil until it connects
}

func (j *jetStreamConsumers) open(ctx context.Context, o *Return, at *server.Server) (err error) {
	j.admin, err = j.signUser("")
	if err != nil {
		return err
	}
	// A probe needs the questions of all streams, so they republish those.
	const config = `{"name":"%[1]s","subjects":["%[1]s.>"],"storage":"file","persist_mode":"async","max_bytes":%[2]d,` +
		`"republish":{"src":"%[1]s.*.q","dest":"questions.{{wildcard(1)}}"}}`
	teams := o.shape().Teams
	var requests []byte
	for i := range teams {
		team := name('t', i)
		requests = append(requests, "PUB $JS.API.STREAM.CREATE."+team+" answers"...)
		requests = appendPayload(requests, fmt.Appendf(nil, config, team, returnHistoryBytes/teams))
	}
	return j.ask(ctx, at, requests, teams)
}

// prepare makes an operator with two accounts, and returns the server's variables.
func (j *jetStreamConsumers) prepare(context.Context, *server.Server, *deployment) ([]string, error) {
	operator, operatorErr := nkeys.CreateOperator()
	system, systemErr := nkeys.CreateAccount()
	account, err := nkeys.CreateAccount()
	if err := errors.Join(operatorErr, systemErr, err); err != nil {
		return nil, err
	}
	j.account = account
	const limits = `"type":"account","limits":{"subs":-1,"data":-1,"payload":-1,"imports":-1,"exports":-1,"wildcards":true,"conn":-1`
	operatorToken, operatorErr := signNATS(operator, operator, `"type":"operator","system_account":"`+publicKey(system)+`"`)
	systemToken, systemErr := signNATS(operator, system, limits+"}")
	token, err := signNATS(operator, account, limits+`,"mem_storage":-1,"disk_storage":-1,"streams":-1,"consumer":-1}`)
	return []string{
		"BENCH_OPERATOR=" + strconv.Quote(operatorToken),
		fmt.Sprintf("BENCH_ACCOUNTS={%s: %q, %s: %q}", publicKey(system), systemToken, publicKey(account), token),
	}, errors.Join(operatorErr, systemErr, err)
}

// signUser returns a bearer token, which spares the server a second signature.
func (j *jetStreamConsumers) signUser(permissions string) (string, error) {
	user, err := nkeys.CreateUser()
	if err != nil {
		return "", err
	}
	return signNATS(j.account, user, permissions+`"type":"user","bearer_token":true,"subs":-1,"data":-1,"payload":-1`)
}

func signNATS(issuer, subject nkeys.KeyPair, members string) (string, error) {
	claims := fmt.Sprintf(`{"iss":%q,"sub":%q,"nats":{%s,"version":2}}`, publicKey(issuer), publicKey(subject), members)
	return signJWT("ed25519-nkey", claims, issuer.Sign)
}

func publicKey(pair nkeys.KeyPair) string {
	key, _ := pair.PublicKey() // a new pair has one
	return key
}

// signJWT returns a peer's token.
func signJWT(algorithm, claims string, sign func([]byte) ([]byte, error)) (string, error) {
	encode := base64.RawURLEncoding.EncodeToString
	text := encode(fmt.Appendf(nil, `{"typ":"JWT","alg":%q}`, algorithm)) + "." + encode([]byte(claims))
	signature, err := sign([]byte(text))
	return text + "." + encode(signature), err
}

// consumerOf returns a reader's filter, and the subject that creates a consumer with it.
func consumerOf(r role, consumer string) (filter, create string) {
	team := name('t', r.team)
	filter = team + ".>"
	if r.part == followsSession {
		filter = team + "." + r.topic() + ".*"
	}
	return filter, "$JS.API.CONSUMER.CREATE." + team + "." + consumer + "." + filter
}

func (j *jetStreamConsumers) token(user string, r role) (string, error) {
	if r.part == followsQuestions {
		return j.signUser(`"sub":{"allow":["questions.*"]},`)
	}
	_, create := consumerOf(r, "*")
	return j.signUser(fmt.Sprintf(`"pub":{"allow":[%q]},"sub":{"allow":["%s.*"]},`, create, user))
}

func (j *jetStreamConsumers) follow(ctx context.Context, at *server.Server, r *reader) error {
	conn, err := dialNATS(ctx, at, r.token, j.subscribe(r))
	if err != nil {
		return err
	}
	for {
		reply, payload, err := conn.next()
		if err != nil {
			return err
		}
		// A delivery's reply subject ends with the stream's sequence number, the
		// consumer's, a time and the number pending.
		if tokens := strings.Split(reply, "."); len(tokens) > 4 {
			sequence, err := strconv.ParseUint(tokens[len(tokens)-4], 10, 64)
			if err != nil {
				return err
			}
			r.position.offset = sequence + 1
		}
		r.setOpen(true)
		r.receive(payload)
	}
}

// subscribe returns a reader's commands. Any answer but a refusal confirms them.
func (*jetStreamConsumers) subscribe(r *reader) string {
	if r.role.part == followsQuestions {
		return "SUB questions.* 1\r\nPING\r\n"
	}
	const config = `{"stream_name":%q,"config":{"name":%q,"deliver_subject":%q,"filter_subject":%q,` +
		`"deliver_policy":"by_start_sequence","opt_start_seq":%d,"ack_policy":"none","mem_storage":true,"num_replicas":1}}`
	consumer := rand.Text()
	inbox := r.user + "." + consumer
	filter, create := consumerOf(r.role, consumer)
	request := fmt.Appendf(nil, config, name('t', r.role.team), consumer, inbox, filter, max(r.position.offset, 1))
	return string(appendPayload([]byte("SUB "+inbox+" 1\r\nPUB "+create+" "+inbox), request))
}

func (j *jetStreamConsumers) publish(ctx context.Context, at *server.Server, batch []publication) error {
	var requests []byte
	for _, p := range batch {
		requests = appendSubject(append(requests, "PUB "...), p.agent, p.question)
		requests = appendPayload(append(requests, " answers"...), p.text)
	}
	return j.ask(ctx, at, requests, len(batch))
}

// ask sends requests on the publisher's connection, and waits for their answers.
func (j *jetStreamConsumers) ask(ctx context.Context, at *server.Server, requests []byte, count int) (err error) {
	if j.publisher == nil {
		if j.publisher, err = dialNATS(ctx, at, j.admin, "SUB answers 1\r\n"); err != nil {
			return err
		}
	}
	_, err = j.publisher.Write(requests)
	for ; count > 0 && err == nil; count-- {
		_, _, err = j.publisher.next()
	}
	if err != nil {
		_ = j.publisher.Close()
		j.publisher = nil
	}
	return err
}

// keptPayloadBytes is enough for an event's id and for a refusal. To keep a large
// event whole would cost the client more than it costs a server to send it.
const keptPayloadBytes = 4 << 10

// natsConn is a connection with NATS's text protocol. The official client would take
// several goroutines and large buffers for each reader, on the server's cores.
type natsConn struct {
	net.Conn
	lines   *bufio.Reader
	payload []byte
}

func dialNATS(ctx context.Context, at *server.Server, token, commands string) (*natsConn, error) {
	conn, err := dialNode(ctx, at)
	if err != nil {
		return nil, err
	}
	if _, err := fmt.Fprintf(conn, `CONNECT {"verbose":false,"pedantic":false,"echo":true,"jwt":%q}`+"\r\n%s", token, commands); err != nil {
		return nil, err
	}
	return &natsConn{Conn: conn, lines: bufio.NewReader(conn)}, nil
}

// next returns the next message, or an empty one for a PONG. A refusal is an error.
// The payload ends after keptPayloadBytes, and is valid until the next call.
func (c *natsConn) next() (reply string, payload []byte, err error) {
	for {
		line, err := c.lines.ReadSlice('\n')
		if err != nil {
			return "", nil, err
		}
		switch verb, rest, _ := strings.Cut(string(bytes.TrimSpace(line)), " "); verb {
		case "MSG":
			return c.message(strings.Fields(rest))
		case "PONG":
			return "", nil, nil
		case "PING":
			_, _ = io.WriteString(c, "PONG\r\n") // the next read reports a failure
		case "-ERR":
			return "", nil, errors.New(rest)
		}
	}
}

// message reads what follows "MSG SUBJECT ID [REPLY] SIZE".
func (c *natsConn) message(head []string) (reply string, payload []byte, err error) {
	if len(head) < 3 {
		return "", nil, fmt.Errorf("a message begins with %q", head)
	}
	size, err := strconv.ParseUint(head[len(head)-1], 10, 20) // NATS allows 1 MiB
	if err != nil {
		return "", nil, err
	}
	kept := min(int(size), keptPayloadBytes)
	c.payload = slices.Grow(c.payload[:0], kept)[:kept]
	if _, err := io.ReadFull(c.lines, c.payload); err != nil {
		return "", nil, err
	}
	if _, err := c.lines.Discard(int(size) - kept); err != nil {
		return "", nil, err
	}
	if !bytes.HasPrefix(c.payload, []byte(`{"aep"`)) && bytes.Contains(c.payload, []byte(`"error":`)) {
		return "", nil, fmt.Errorf("refused: %.300s", c.payload)
	}
	if len(head) > 3 {
		reply = head[2]
	}
	return reply, c.payload, nil
}
