package client

import (
	"encoding/json"
	"slices"
	"testing"

	"github.com/sluice-relay/sluice/codec/digest"
)

// R2761
func FuzzOnlyAnAnswerToTheQuestionAllows(f *testing.F) {
	q := &question{Question: Question{Options: []string{"allow", "deny"}, Capture: "full"}, kind: "permission", digest: "shown"}
	for _, data := range []string{
		`{"answer":{"option":"allow"},"sluicedigests":["shown"]}`,
		`{"answer":{"text":" Allow"},"sluicedigests":["blank"],"sluiceceiling":"full"}`,
		`{"answer":{"option":"allow"},"sluicedigests":["shown","other"]}`,
		`{"answer":{"option":"deny","Option":"allow"}}`,
		`{"answer":{"option":"allow"}}`,
		`{"answer":{"option":"allow"},"sluicedigests":["blank"],"sluiceceiling":"metadata"}`,
		`{"answer":{"option":"allow","text":"only 80"},"sluicedigests":["shown"]}`,
		`{"answer":{"option":"maybe","values":{}}}`,
	} {
		f.Add([]byte(data))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		v := parseObject(data)
		if v == nil {
			return
		}
		command := value(`{"data":` + string(v) + "}")
		if digest.Canonical(command) == nil {
			return
		}
		a, err := q.answerIn(command)
		if err != nil {
			return
		}
		var members map[string]json.RawMessage
		var digests []string
		_ = json.Unmarshal(v, &members)
		_ = json.Unmarshal(members["sluicedigests"], &digests)
		isForeign := func(d string) bool { return d != "shown" }
		if !slices.Contains(q.Options, a.Option) || (a.Allowed && (a.Text != "" || len(digests) == 0 || slices.ContainsFunc(digests, isForeign))) {
			t.Errorf("it takes %+v", a)
		}
	})
}
