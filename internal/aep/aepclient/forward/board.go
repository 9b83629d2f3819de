package forward

import (
	"errors"
	"fmt"
	"net/url"
	"strings"

	"github.com/sluice-relay/sluice/internal/client/render"
)

const (
	// maxBoardBytes and maxLinkBytes leave most of Discord's message to the question.
	maxBoardBytes = 200
	maxLinkBytes  = 600
	// linkMember is the attribute that the json format adds to a question.
	linkMember = "sluiceboard"
)

// Board is the address of a relay's board, without credentials. The zero value is
// none.
type Board struct{ address string }

// ParseBoard keeps the scheme, host and path of an address, because any other part
// may hold a credential (R1146). dropped reports whether there was such a part.
// The error does not quote the address.
func ParseBoard(address string) (b Board, dropped bool, err error) {
	u, err := url.Parse(address)
	if err != nil || u.Hostname() == "" || (u.Scheme != "http" && u.Scheme != "https") {
		return b, false, errors.New("is not an http:// or https:// URL")
	}
	// Without the last slash, the page's relative URLs would miss a proxy's prefix.
	b.address = strings.TrimRight((&url.URL{Scheme: u.Scheme, Host: u.Host, Path: u.Path, RawPath: u.RawPath}).String(), "/") + "/"
	if len(b.address) > maxBoardBytes {
		return Board{}, false, fmt.Errorf("is longer than %d bytes", maxBoardBytes)
	}
	return b, u.User != nil || u.RawQuery != "" || u.Fragment != "", nil
}

// link returns a question's address, "" for any other event. A question with very
// long IDs gets the board's, whose inbox shows it.
func (b Board) link(e *render.Event) string {
	if b.address == "" || e.Type != QuestionType {
		return ""
	}
	link := b.address + "#session=" + escapeID(e.Session) + "&question=" + escapeID(e.ID)
	if e.Fleet != "" {
		link += "&fleet=" + escapeID(e.Fleet)
	}
	if len(link) > maxLinkBytes {
		return b.address
	}
	return link
}

// escapeID also escapes what Markdown reads as emphasis, and the punctuation that
// chat programs leave out of a link's end.
func escapeID(id string) string {
	text := strings.NewReplacer("_", "%5F", "~", "%7E", "+", "%20").Replace(url.QueryEscape(id))
	if last := len(text) - 1; last >= 0 && (text[last] == '.' || text[last] == '-') {
		return fmt.Sprintf("%s%%%X", text[:last], text[last])
	}
	return text
}
