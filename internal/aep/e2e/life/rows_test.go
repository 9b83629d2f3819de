package life

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
	"fmt"
	"io"
	"slices"
)

// row has what a life reads of a session, in a list or a watch.
type row struct {
	Type          string         `json:"type"`
	Session       string         `json:"session"`
	Connected     bool           `json:"connected"`
	OpenQuestions int            `json:"open_questions"`
	Questions     []message      `json:"questions"`
	Rest          jsontext.Value `json:",embed"` // for a failure's message
}

// list returns the rows of GET /sessions by session.
func (n *node) list(token string) (map[string]row, error) {
	var page struct {
		Sessions []row `json:"sessions"`
	}
	err := n.try(request{token, "GET /sessions?limit=10000", ""}, &page)
	rows := map[string]row{}
	for _, r := range page.Sessions {
		rows[r.Session] = r
	}
	return rows, err
}

// board returns the kept questions' rows with which a watch begins.
func (n *node) board(token string) (map[string]row, error) {
	body, err := n.open(request{token, "GET /sessions?watch=1", ""})
	if err != nil {
		return nil, err
	}
	defer body.Close()
	rows := map[string]row{}
	lines := bufio.NewScanner(body)
	lines.Buffer(nil, 1<<20)
	for lines.Scan() {
		data, isData := bytes.CutPrefix(lines.Bytes(), []byte("data:"))
		if bytes.Contains(data, []byte(`"snapshot.end"`)) {
			return rows, nil
		}
		if isData && bytes.Contains(data, []byte(keptPrefix)) {
			var r row
			if err := json.Unmarshal(data, &r); err != nil {
				return nil, err
			}
			rows[r.Session] = r
		}
	}
	return nil, cmp.Or(lines.Err(), io.ErrUnexpectedEOF)
}

// text returns a question's attention.requested with its text, from the events of its session.
func (n *node) text(token string, q *question) (message, error) {
	var page struct {
		Events []message `json:"events"`
	}
	err := n.try(request{token, "GET /sessions/events?session=" + q.session, ""}, &page)
	asked, isFound := q.findText(page.Events)
	return asked, errors.Join(err, unless(isFound, "no event has the text of %v", q))
}

func (q *question) findText(events []message) (asked message, isFound bool) {
	for _, e := range slices.Backward(events) { // the latest round
		if e.Type == "attention.requested" && bytes.Contains(e.Data, []byte(q.prompt)) {
			return e, true
		}
	}
	return message{}, false
}

func (m message) String() string { return fmt.Sprintf("%s %s %s %.300s", m.Type, m.ID, m.Code, m.Data) }
