package contract

import (
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/fixture"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

func aepwsOpened(token string) string {
	return `{"type":"session.opened","authorization":{"scheme":"bearer","token":"` + token + `"}}`
}

// Covers B7, B65 and B69.
func TestAEPWSSignedTokensAndStoredFleets(t *testing.T) {
	f := &fixture.Issuer{T: t, Dir: t.TempDir()}
	f.ReplaceKey()
	start := func(name, value string) {
		f.Relay = fixture.Start(t, map[string]string{"SLUICE_SURFACES": "aepws", "SLUICE_DATA": f.Dir, name: value})
	}
	start("SLUICE_ACCESS", f.Write("access.toml", fixture.IssuerTable))
	for query, header := range map[string]string{
		"":                                     "Bearer " + f.As("header").Token,
		"&access_token=" + f.As("query").Token: "Basic cHJveHk=",
		"&access_token=" + f.As("first").Token: "Bearer " + f.As("second").Token,
	} {
		headers := []string{"Sec-WebSocket-Protocol: aep-0.1", "Authorization: " + header}
		ws, err := relaytest.DialWS(f.Addr, "/aep?session_id=s"+query, relaytest.WSOptions{Headers: headers})
		f.Check(err)
		(&fixture.AEPWS{WS: ws, T: t}).Want("session.ready")
		_ = ws.Close()
	}

	// The event is sent before the tokens are verified.
	w, damaged := f.AEPWSSocket(t, ""), f.AEPWSSocket(t, "")
	w.Say(aepwsOpened(f.As("old").Token), aepwsOpened(f.As("new").Token), fixture.AEPWSDomain("a", "e"))
	w.Want("session.ready")
	w.Want("session.ready")
	w.Want("event.acknowledged")
	damaged.Say(aepwsOpened(f.As("damaged").Token+"AA"), fixture.AEPWSDomain("a", "lost"))
	f.Write("access.toml", fixture.IssuerTable+"revoked_ids = ['new']\n")
	for _, w := range []*fixture.AEPWS{damaged, w} {
		w.Want("session.error")
		w.WantClose(1008)
		_ = w.Close()
	}

	// Only the relay's plain token reads the stored event of another fleet.
	for setting, replay := range map[string]string{"AEP_TOKEN": "task.progress", "AEPWS_TOKEN": "", "AEPWS_ALLOW_OPEN": ""} {
		start(setting, "1")
		w := f.AEPWSSocket(t, "")
		w.Say(aepwsOpened("1"), `{"type":"subscription.requested","payload":{"from_cursor":"start:0"}}`)
		for typ := range strings.FieldsSeq("session.ready subscription.created " + replay + " event.replayed") {
			w.Want(typ)
		}
		_ = w.Close()
	}
}
