package board

import (
	"crypto/rand"
	"encoding/base64"
	"encoding/pem"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/coder/websocket"
	"github.com/coder/websocket/wsjson"

	"github.com/sluice-relay/sluice/internal/testrig/fixture"
)

// trustedService starts an https server, and returns the settings that let a relay push to it.
func trustedService(t *testing.T, handler http.HandlerFunc) (url string, settings []string) {
	server := httptest.NewTLSServer(handler)
	t.Cleanup(server.Close)
	file := filepath.Join(t.TempDir(), "service.pem")
	fixture.NoError(t, os.WriteFile(file, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}), 0o600))
	return server.URL, []string{"SSL_CERT_FILE=" + file, "SLUICE_PUSH_HOSTS=" + server.Listener.Addr().String()}
}

// pushService stands in for Mozilla's. It passes on what it gets, which only Firefox can decrypt.
type pushService struct {
	// Immutable after construction.
	socketURL     string // for Firefox
	endpointURL   string // for the relay
	relaySettings []string

	// Guarded by mu.
	mu      sync.Mutex
	browser *websocket.Conn   // nil until it has said hello
	keys    map[string]string // the sender's public key, by channel
}

func startPushService(t *testing.T) *pushService {
	s := &pushService{keys: map[string]string{}}
	s.endpointURL, s.relaySettings = trustedService(t, s.push)
	server := httptest.NewServer(http.HandlerFunc(s.talk))
	t.Cleanup(server.Close)
	s.socketURL = "ws://" + server.Listener.Addr().String()
	return s
}

func (s *pushService) state() (connected bool, subscriptions int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.browser != nil, len(s.keys)
}

// browserMessage is a request of Firefox, and with the last fields its answer.
type browserMessage struct {
	Type     string `json:"messageType"`
	Channel  string `json:"channelID,omitempty"`
	Key      string `json:"key,omitempty"`
	Status   int    `json:"status"`
	Browser  string `json:"uaid,omitempty"`
	WebPush  bool   `json:"use_webpush,omitempty"`
	Endpoint string `json:"pushEndpoint,omitempty"`
}

func (s *pushService) talk(w http.ResponseWriter, r *http.Request) {
	conn, err := websocket.Accept(w, r, &websocket.AcceptOptions{Subprotocols: []string{"push-notification"}, InsecureSkipVerify: true})
	if err != nil {
		return
	}
	defer func() { _ = conn.CloseNow() }()
	for {
		var m browserMessage
		if wsjson.Read(r.Context(), conn, &m) != nil {
			return
		}
		if s.complete(&m, conn) {
			_ = wsjson.Write(r.Context(), conn, m) // the next read fails too
		}
	}
}

// complete turns a request into its answer, and reports whether it needs one.
func (s *pushService) complete(m *browserMessage, from *websocket.Conn) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	m.Status = http.StatusOK
	switch m.Type {
	case "hello":
		s.browser = from
		m.Browser = strings.Repeat("0", 32)
		m.WebPush = true
	case "register":
		s.keys[m.Channel] = strings.TrimRight(m.Key, "=")
		m.Endpoint = s.endpointURL + "/" + m.Channel
	case "unregister":
		delete(s.keys, m.Channel)
	default:
		return false
	}
	return true
}

func (s *pushService) push(w http.ResponseWriter, r *http.Request) {
	channel := strings.TrimPrefix(r.URL.Path, "/")
	s.mu.Lock()
	browser, key := s.browser, s.keys[channel]
	s.mu.Unlock()
	if key == "" || !strings.HasSuffix(r.Header.Get("Authorization"), "k="+key) {
		http.Error(w, "no subscription for this key", http.StatusForbidden)
		return
	}
	body, err := io.ReadAll(r.Body)
	if err == nil {
		err = wsjson.Write(r.Context(), browser, object{
			"messageType": "notification", "channelID": channel, "version": rand.Text(),
			"data": base64.RawURLEncoding.EncodeToString(body), "headers": object{"encoding": r.Header.Get("Content-Encoding")},
		})
	}
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	w.WriteHeader(http.StatusCreated)
}
