package aepserver

import (
	"bytes"
	"encoding/json"
	"slices"
	"strconv"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/engine/serve"
	"github.com/sluice-relay/sluice/internal/aep/hub"
	"github.com/sluice-relay/sluice/internal/auth"
)

// healthz implements R50. grant is nil without a valid token.
func (s *Surface) healthz(x *serve.Exchange, grant *auth.Grant) {
	body := []byte(`{"ok":true`)
	if grant != nil {
		if counts, shown := s.CountsFor(grant); shown {
			body = appendCounts(append(body, ','), counts)
		}
	}
	respond(x, 200, jsonFields, append(body, '}'))
}

func appendCounts(dst []byte, c Counts) []byte {
	dst = append(dst, `"sessions":`...)
	dst = strconv.AppendInt(dst, int64(c.Sessions), 10)
	dst = append(dst, `,"subscribers":`...)
	dst = strconv.AppendInt(dst, c.Subscribers, 10)
	dst = append(dst, `,"connections":`...)
	dst = strconv.AppendInt(dst, c.Connections, 10)
	dst = append(dst, `,"uptime_s":`...)
	return strconv.AppendInt(dst, c.UptimeS, 10)
}

// connections implements R52. The list may be long, so it is made off the loop.
func (s *Surface) connections(x *serve.Exchange, grant *auth.Grant) {
	counts, _ := s.CountsFor(grant)
	err := x.Go(func() func(*serve.Exchange) {
		body, err := s.connectionsBody(grant, counts)
		return func(x *serve.Exchange) {
			if err != nil {
				respond(x, 500, textCORSFields, []byte("cannot list connections\n"))
				return
			}
			respond(x, 200, jsonCORSFields, body)
		}
	})
	if err != nil {
		unavailable(x, x.Worker().JobsReason(err))
	}
}

type connectionJSON struct {
	Role          string          `json:"role"`
	Identity      json.RawMessage `json:"identity"`
	Accepts       json.RawMessage `json:"accepts"`
	Sessions      []string        `json:"sessions"`
	Subscriptions int64           `json:"subscriptions"`
	Fleet         string          `json:"fleet,omitempty"`
}

// visibleSockets returns the sockets and claims that g may see (R648).
func (s *Surface) visibleSockets(g *auth.Grant) ([]*socket, map[*socket][]string) {
	list, sessions := s.sockets.greeted(), make(map[*socket][]string)
	s.hub.EachClaim(g, func(session string, c *hub.Claimant) bool {
		k := c.Conn.(*socket)
		sessions[k] = append(sessions[k], session)
		return true
	})
	return slices.DeleteFunc(list, func(k *socket) bool {
		return !g.Sees(k.fleet.Name) || g.Filter != nil && sessions[k] == nil
	}), sessions
}

func (s *Surface) connectionsBody(g *auth.Grant, c Counts) ([]byte, error) {
	list, sessions := s.visibleSockets(g)
	if g.Filter != nil {
		c.Connections = int64(len(list))
	}
	body := append([]byte(`{"ok":true,"relay":{`), appendCounts(nil, c)...)
	body = append(body, `,"control":`...)
	body = strconv.AppendBool(body, s.cfg.Auth.Enabled())
	body = append(body, `},"connections":[`...)
	for i, k := range list {
		if i > 0 {
			body = append(body, ',')
		}
		one, err := encodeConnection(k, sessions[k])
		if err != nil {
			return nil, err
		}
		body = append(body, one...)
	}
	body = append(body, `],"sse_subscribers":`...)
	body = strconv.AppendInt(body, c.Streams, 10)
	return append(body, '}'), nil
}

func encodeConnection(k *socket, sessions []string) ([]byte, error) {
	h := k.greeting.Load()
	c := connectionJSON{Role: h.Role, Identity: h.Identity, Sessions: sessions, Subscriptions: int64(k.subscriptions.Load())}
	if k.fleet.Name != auth.DefaultFleet {
		c.Fleet = k.fleet.Name
	}
	if sessions == nil {
		c.Sessions = []string{}
	}
	if accepts, ok := acceptsRaw(h); ok {
		c.Accepts = accepts
	}
	return sonicAPI.Marshal(&c)
}

// acceptsRaw returns the declared `accepts` as it was written.
func acceptsRaw(h *aep.Hello) (json.RawMessage, bool) {
	if h.Control == nil {
		return nil, false
	}
	var sc aep.Scanner
	if sc.Scan(h.Control) != nil {
		return nil, false
	}
	raw, ok := sc.RawMember("accepts")
	return bytes.Clone(raw), ok
}
