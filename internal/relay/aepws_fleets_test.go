package relay_test

import (
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/test/relaytest"
)

func aepwsOpened(token string) string {
	return `{"type":"session.opened","authorization":{"scheme":"bearer","token":"` + token + `"}}`
}

// Covers B7, B65 and B69.
func TestAEPWSSignedTokensAndStoredFleets(t *testing.T) {
	f := &issuerFixture{t: t, dir: t.TempDir()}
	f.replaceKey()
	start := func(name, value string) {
		f.fixture = startRelay(t, map[string]string{"SLUICE_SURFACES": "aepws", "SLUICE_DATA": f.dir, name: value})
	}
	start("SLUICE_ACCESS", f.write("access.toml", issuerTable))
	for query, header := range map[string]string{
		"":                                     "Bearer " + f.as("header").token,
		"&access_token=" + f.as("query").token: "Basic cHJveHk=",
		"&access_token=" + f.as("first").token: "Bearer " + f.as("second").token,
	} {
		headers := []string{"Sec-WebSocket-Protocol: aep-0.1", "Authorization: " + header}
		ws, err := relaytest.DialWS(f.addr, "/aep?session_id=s"+query, relaytest.WSOptions{Headers: headers})
		f.check(err)
		(&aepws{ws, t}).want("session.ready")
		_ = ws.Close()
	}

	// The event is sent before the tokens are verified.
	w, damaged := f.aepwsSocket(t, ""), f.aepwsSocket(t, "")
	w.say(aepwsOpened(f.as("old").token), aepwsOpened(f.as("new").token), aepwsDomain("a", "e"))
	w.want("session.ready")
	w.want("session.ready")
	w.want("event.acknowledged")
	damaged.say(aepwsOpened(f.as("damaged").token+"AA"), aepwsDomain("a", "lost"))
	f.write("access.toml", issuerTable+"revoked_ids = ['new']\n")
	for _, w := range []*aepws{damaged, w} {
		w.want("session.error")
		w.wantClose(1008)
		_ = w.Close()
	}

	// Only the relay's plain token reads the stored event of another fleet.
	for setting, replay := range map[string]string{"AEP_TOKEN": "task.progress", "AEPWS_TOKEN": "", "AEPWS_ALLOW_OPEN": ""} {
		start(setting, "1")
		w := f.aepwsSocket(t, "")
		w.say(aepwsOpened("1"), `{"type":"subscription.requested","payload":{"from_cursor":"start:0"}}`)
		for typ := range strings.FieldsSeq("session.ready subscription.created " + replay + " event.replayed") {
			w.want(typ)
		}
		_ = w.Close()
	}
}
