package usersload

import (
	"crypto/rand"
	"fmt"
	"net/url"
	"os"
	"path/filepath"

	"github.com/sluice-relay/sluice/bench/load"
	"github.com/sluice-relay/sluice/bench/server"
)

// dialect is a server's protocol.
type dialect struct {
	setUp      func(session string) load.Member // if not nil, it is ready before the others connect
	publisher  func(session string) load.Member
	subscriber func(session string) load.Member
	publish    func(dst []byte, session string, event []byte, number int) []byte
}

func dialectOf(s *server.Server) (dialect, error) {
	switch s.Spec.Name {
	case natsName:
		if s.Setting(envSync) != "" {
			return jetStream(), nil
		}
		return nats(), nil
	case centrifugoName:
		return centrifugo(), nil
	}
	token, err := os.ReadFile(filepath.Join(s.Dir, tokenFile))
	return sluice(string(token)), err
}

// sluice publishes and follows as the public clients do.
func sluice(token string) dialect {
	const hello = `{"type":"hello","versions":["0.1"],"role":"emitter"}`
	const follow = "GET /stream?cursor=now&heartbeat_ms=5000&filter=%s HTTP/1.1\r\nHost: 127.0.0.1\r\n" +
		"Accept: text/event-stream\r\nAep-Version: 0.1\r\nAuthorization: Bearer %s\r\n\r\n"
	return dialect{
		publisher: func(string) load.Member {
			return load.Member{Request: load.Upgrade("/socket", token), After: load.Messages(hello), Ready: `"hello"`}
		},
		subscriber: func(session string) load.Member {
			filter := url.QueryEscape(`{"session":"` + session + `"}`)
			return load.Member{Kind: load.SSE, Request: fmt.Appendf(nil, follow, filter, token), Ready: "\nid: "}
		},
		publish: func(dst []byte, _ string, event []byte, _ int) []byte { return load.AppendMessage(dst, event) },
	}
}

func natsMember(commands, ready string) load.Member {
	return load.Member{Kind: load.Raw, Request: []byte("CONNECT {\"verbose\":false}\r\n" + commands), Ready: ready}
}

func natsSubscriber(subject string) load.Member {
	return natsMember("SUB "+subject+" 1\r\nPING\r\n", "PONG")
}

func nats() dialect {
	return dialect{
		publisher:  func(string) load.Member { return natsMember("PING\r\n", "PONG") },
		subscriber: natsSubscriber,
		publish: func(dst []byte, session string, event []byte, _ int) []byte {
			return fmt.Appendf(dst, "PUB %s %d\r\n%s\r\n", session, len(event), event)
		},
	}
}

// jetStream has a stream for each session, because NATS syncs a stream's events one at a time, but
// several streams at once. A publisher does not wait for its acknowledgements. A subscriber has the
// settings of an ordered consumer, without the flow control and heartbeats that would add work.
func jetStream() dialect {
	const stream = `{"name":%q,"subjects":[%[1]q],"storage":"file"}`
	const consumer = `{"stream_name":%q,"config":{"deliver_subject":%q,"ack_policy":"none","mem_storage":true,"num_replicas":1}}`
	// Only a success has the time of creation.
	create := func(kind, session, inbox, config string) load.Member {
		const request = "SUB %s 1\r\nPUB $JS.API.%s.CREATE.%s %[1]s %[4]d\r\n%s\r\n"
		return natsMember(fmt.Sprintf(request, inbox, kind, session, len(config), config), `"created"`)
	}
	return dialect{
		setUp: func(session string) load.Member {
			return create("STREAM", session, rand.Text(), fmt.Sprintf(stream, session))
		},
		publisher: func(session string) load.Member { return natsSubscriber("acks." + session) },
		subscriber: func(session string) load.Member {
			inbox := rand.Text()
			return create("CONSUMER", session, inbox, fmt.Sprintf(consumer, session, inbox))
		},
		publish: func(dst []byte, session string, event []byte, _ int) []byte {
			return fmt.Appendf(dst, "PUB %s acks.%[1]s %d\r\n%s\r\n", session, len(event), event)
		},
	}
}

func centrifugo() dialect {
	const connect = `{"id":1,"connect":{}}`
	member := func(ready string, commands ...string) load.Member {
		return load.Member{Request: load.Upgrade("/connection/websocket", ""), After: load.Messages(commands...), Ready: ready, Packed: true}
	}
	return dialect{
		publisher: func(string) load.Member { return member(`"connect"`, connect) },
		subscriber: func(session string) load.Member {
			return member(`"subscribe"`, connect, `{"id":2,"subscribe":{"channel":"`+session+`"}}`)
		},
		publish: func(dst []byte, session string, event []byte, number int) []byte {
			return load.AppendMessage(dst, fmt.Appendf(nil, `{"id":%d,"publish":{"channel":%q,"data":%s}}`, number+2, session, event))
		},
	}
}
