package usersload

import (
	"fmt"
	"net/url"
	"os"
	"path/filepath"

	"github.com/sluice-relay/sluice/bench/load"
	"github.com/sluice-relay/sluice/bench/server"
)

// dialect is a server's protocol.
type dialect struct {
	publisher  load.Member
	subscriber func(session string) load.Member
	publish    func(dst []byte, session string, event []byte, number int) []byte
}

func dialectOf(s *server.Server) (dialect, error) {
	switch s.Spec.Name {
	case natsName:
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
		publisher: load.Member{Request: load.Upgrade("/socket", token), After: load.Messages(hello), Ready: `"hello"`},
		subscriber: func(session string) load.Member {
			filter := url.QueryEscape(`{"session":"` + session + `"}`)
			return load.Member{Kind: load.SSE, Request: fmt.Appendf(nil, follow, filter, token), Ready: "\nid: "}
		},
		publish: func(dst []byte, _ string, event []byte, _ int) []byte { return load.AppendMessage(dst, event) },
	}
}

func nats() dialect {
	member := func(commands string) load.Member {
		return load.Member{Kind: load.Raw, Request: []byte("CONNECT {\"verbose\":false}\r\n" + commands + "PING\r\n"), Ready: "PONG"}
	}
	return dialect{
		publisher:  member(""),
		subscriber: func(session string) load.Member { return member("SUB " + session + " 1\r\n") },
		publish: func(dst []byte, session string, event []byte, _ int) []byte {
			return fmt.Appendf(dst, "PUB %s %d\r\n%s\r\n", session, len(event), event)
		},
	}
}

func centrifugo() dialect {
	const connect = `{"id":1,"connect":{}}`
	member := func(ready string, commands ...string) load.Member {
		return load.Member{Request: load.Upgrade("/connection/websocket", ""), After: load.Messages(commands...), Ready: ready, Packed: true}
	}
	return dialect{
		publisher: member(`"connect"`, connect),
		subscriber: func(session string) load.Member {
			return member(`"subscribe"`, connect, `{"id":2,"subscribe":{"channel":"`+session+`"}}`)
		},
		publish: func(dst []byte, session string, event []byte, number int) []byte {
			return load.AppendMessage(dst, fmt.Appendf(nil, `{"id":%d,"publish":{"channel":%q,"data":%s}}`, number+2, session, event))
		},
	}
}
