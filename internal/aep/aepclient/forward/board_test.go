package forward

import (
	"net/http"
	"strings"
	"testing"
)

// Covers R1146.
func TestEveryFormatHasTheQuestionsAddress(t *testing.T) {
	board, dropped, err := ParseBoard("https://ann:secret@relay.example/sluice?access_token=secret#token=secret")
	if err != nil || !dropped {
		t.Fatal(dropped, err)
	}
	e := asks(strings.Repeat("ls; ", 2000))
	e.Session, e.ID = "a b&token=x", "<@all>_."
	const want = "https://relay.example/sluice/#session=a%20b%26token%3Dx&question=%3C%40all%3E%5F%2E"
	link := board.link(e)
	for name, text := range shownWith(e, link) {
		if name == "slack" {
			text = strings.ReplaceAll(text, "&amp;", "&")
		}
		if !strings.HasSuffix(text, "\n"+want) || name == "discord" && len(text) > 2000 || len(text) > 4096 {
			t.Errorf("%s: %d bytes, ending in %q", name, len(text), text[len(text)-150:])
		}
	}
	h := http.Header{}
	if formatNtfy(h, e, nil, link); h.Get("X-Click") != want {
		t.Errorf("ntfy: %v", h)
	}
	body := formatJSON(h, e, []byte(`{"sluiceboard":"https://forged.example","seq":9007199254740993}`), link)
	if got := strings.TrimSpace(string(body)); got != `{"seq":9007199254740993,"sluiceboard":"`+want+`"}` {
		t.Errorf("json: %s", got)
	}
	if e.Session = strings.Repeat("é", 128); board.link(e) != "https://relay.example/sluice/" {
		t.Errorf("with a long session: %s", board.link(e))
	}
	if link := board.link(parse(`"type":"run.failed"`)); link != "" {
		t.Errorf("a failure has the address %s", link)
	}
}
