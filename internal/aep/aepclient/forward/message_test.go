package forward

import (
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/client/render"
)

func parse(members string) *render.Event {
	e, _ := render.Parse([]byte(`{"id":"q","agent":"codex","session":"s","source":"aep://laptop/agent/codex",` +
		`"sluiceproject":"shop","sluiceperson":"ann",` + members + `}`))
	return &e
}

func asks(prompt string) *render.Event {
	quoted, _ := json.Marshal(prompt)
	return parse(`"type":"attention.requested","data":{"options":[{"id":"allow"}],"prompt":` + string(quoted) + `}`)
}

// shown returns the text that each service gets.
func shown(e *render.Event) map[string]string { return shownWith(e, "") }

func shownWith(e *render.Event, link string) map[string]string {
	texts := map[string]string{"ntfy": string(formatNtfy(http.Header{}, e, nil, link))}
	for name, f := range map[string]format{
		"slack": formatAt("slack", &url.URL{Host: slackHost}), "like slack": formatAt("slack", &url.URL{}), "discord": formatDiscord,
	} {
		var body struct{ Text, Content string }
		_ = json.Unmarshal(f(http.Header{}, e, nil, link), &body)
		texts[name] = body.Text + body.Content
	}
	return texts
}

func TestMessages(t *testing.T) {
	f := func(e *render.Event, wants ...string) {
		t.Helper()
		for name, text := range shown(e) {
			for _, want := range append(wants, "project: shop\nhost: laptop\nperson: ann\nsession: s") {
				if !strings.Contains(strings.ReplaceAll(text, "&gt;", ">"), want) {
					t.Errorf("%s: no %q in\n%s", name, want, text)
				}
			}
		}
	}
	f(asks("ls # look\nrm -rf data"), "ls # look\n> rm -rf data\n[allow]\n", "\nid=q")
	f(asks(strings.Repeat("ls; ", 2000)), cutNotice+"question: ls; ", "…\n[allow]\n", "\nid=q")
	f(parse(`"type":"run.failed","run":"r1","data":{"reason":"unknown","duration_ms":303}`), "run r1 failed after 303ms: the agent gave no reason")
	f(parse(`"type":"run.failed","data":{"reason":"unknown","error":{"type":"api_error_400"}}`), "the run failed: api_error_400\n")
}

// Covers FORWARD-4.
func TestEachServiceGetsOnlyTheEscapesThatItNeeds(t *testing.T) {
	texts := shown(asks("a && b > c <!here> <d|e>"))
	for name, want := range map[string]string{
		"slack":      "a &amp;&amp; b &gt; c &lt;!here&gt; &lt;d|e&gt;",
		"like slack": "a && b > c &lt;!here> &lt;d|e>",
	} {
		if !strings.Contains(texts[name], want) {
			t.Errorf("%s: no %q in\n%s", name, want, texts[name])
		}
	}
}

// Covers R2134 and FORWARD-5.
func TestNoFormatHasTheDiff(t *testing.T) {
	data := map[string]any{"context": map[string]any{"new_string": "argument", "n": json.Number("9007199254740993")}}
	aep.Prompt{Before: "Edit — ", Command: "é.go", After: " (tidy)", Diff: "-old\n+private", Incomplete: true}.Put(data)
	text := encode(map[string]any{"type": QuestionType, "id": "q", "data": data})
	e, _ := render.Parse(text)
	for name, got := range shown(&e) {
		if strings.Contains(got, "private") || strings.Contains(got, "argument") || !strings.Contains(got, "é.go") || !strings.Contains(got, diffNotice) {
			t.Errorf("%s:\n%s", name, got)
		}
	}
	digest, _ := aep.DigestOf(encode(data))
	want := `{"data":{"command":{"end":11,"incomplete":true,"start":7},"context":{"n":9007199254740993,"new_string":"argument"},` +
		`"diff":{"omitted":true},"prompt":"Edit — é.go (tidy)"},"id":"q","sluicedigest":"` + digest + `","type":"attention.requested"}` + "\n"
	if got := string(formatJSON(http.Header{}, &e, text, "")); got != want {
		t.Errorf("got  %swant %s", got, want)
	}
}

// Covers FORWARD-4.
func FuzzMarkupStaysText(f *testing.F) {
	for _, text := range []string{"@channel a@everyone @@here\n@ann", "````\n[a](b)``\n```", strings.Repeat("@\u202e`", 2000)} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		e := asks(text)
		e.Agent, e.Project, e.Person, e.Session = text, text, text, text
		for name, got := range shown(e) {
			fenced := name == "discord" || name == "like slack"
			if fenced && strings.Count(got, "```") != 2 || name == "discord" && len(got) > 2000 {
				t.Errorf("%s: %d bytes: %q", name, len(got), got)
			}
			for _, bare := range []string{"@channel ", "@everyone ", "@here\n", " @ann"} {
				if name != "ntfy" && strings.Contains(got, bare) {
					t.Errorf("%s has %q: %q", name, bare, got)
				}
			}
		}
	})
}

func TestReplies(t *testing.T) {
	f := func(format string, status int, body string, want outcome, reason string) {
		t.Helper()
		r := newRig(t, func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(status)
			_, _ = io.WriteString(w, body)
		})
		r.Webhook.Format, r.Webhook.url.RawQuery = format, "sig=a%2Fb%2Bcd"
		if got := r.Webhook.post(t.Context(), asks("?"), []byte("{}"), 0); got.outcome != want || !strings.HasSuffix(got.reason, reason) {
			t.Errorf("%s, %d %s: %+v", format, status, body, got)
		}
	}
	f("json", 400, `{"message":"Cannot send an empty message","code":50006}`, badEvent, "(Cannot send an empty message; code 50006)")
	f("ntfy", 429, `{"code":42908,"error":"daily message quota reached"}`, temporary, "(daily message quota reached; code 42908)")
	f("json", 404, "no /"+secret+" for a/b+cd or a%2Fb%2Bcd\x1b\nmore", badWebhook, `(no /*** for *** or ***\x1b)`)
	f("json", 502, "<html>"+secret, temporary, "Bad Gateway")
	f("slack", 200, "Webhook message delivery failed with error: HTTP error 429", temporary, "error 429)")
	f("slack", 200, "no_text", badEvent, "does not confirm the delivery (no_text)")
	f("ntfy", 200, "<html>Sign in", badEvent, "does not confirm the delivery")
	f("json", 200, `{"ok":false,"error":"channel_not_found"}`, badEvent, "(channel_not_found)")
	for _, body := range []string{"", "ok\n", "1", `{"success":true}`} {
		f("slack", 200, body, accepted, "200 OK")
	}
	for _, body := range []string{"thanks, 0 errors", `{"error":null,"message":"error"}`, question} {
		f("json", 200, body, accepted, "200 OK")
	}
}

func FuzzReadReply(f *testing.F) {
	f.Add([]byte(`{"error":{"message":"a"},"code":1e99,"ok":[]}`))
	f.Fuzz(func(t *testing.T, body []byte) {
		if readReply("json", body).failed && !readReply("slack", body).failed {
			t.Errorf("the stricter format accepts %q", body)
		}
	})
}

func TestAnnouncedIsBounded(t *testing.T) {
	a := announced{path: t.TempDir() + "/announced"}
	for i := range maxAnnounced {
		a.digests = append(a.digests, digest("", strconv.Itoa(i)))
	}
	again := announced{path: a.path}
	if err := errors.Join(a.add(asks("?")), again.load()); err != nil || len(again.digests) != maxAnnounced || again.digests[0] != digest("", "1") {
		t.Errorf("%d questions, %v", len(again.digests), err)
	}
}

// Covers R1745.
func TestMessageSaysWhoActed(t *testing.T) {
	for members, want := range map[string]string{
		`"type":"attention.answered","subject":"q0","sluiceby":"bob","data":{"answer":{"text":"no"}}`: "by=bob no for=q0\n",
		`"type":"attention.answered","data":{"by":"@all","answer":{"option":"allow"}}`:                "by(unverified)=@",
		`"type":"run.cancelled","run":"r1","sluiceby":"bob","data":{"by":"control","reason":"why"}`:   "by=bob why\nrun: r1\n",
	} {
		for name, text := range shown(parse(members)) {
			if !strings.Contains(text, want) || name != "ntfy" && strings.Contains(text, "@all") {
				t.Errorf("%s: no %q, or a mention, in\n%s", name, want, text)
			}
		}
	}
}

func TestAKeptQuestionsMessageSaysWhatItIsFor(t *testing.T) {
	const members = `"type":"attention.requested","sluiceasker":"refunds","sluicekey":"order-7\nkey: x","sluicereason":"revoked",` +
		`"data":{"prompt":"Pay?","for":["ann","bob"]}`
	const want = "was revoked\nasked in: refunds\nkey: order-7 key: x\napprovers: ann, bob\nproject: shop\nperson: ann\n"
	for name, text := range shown(parse(members + `,"session":"` + aep.KeptPrefix + strings.Repeat("a", aep.KeptDigits) + `"`)) {
		if !strings.Contains(text, want) {
			t.Errorf("%s: no %q in\n%s", name, want, text)
		}
	}
	if forged := shown(parse(members))["ntfy"]; strings.Contains(forged, "order-7") {
		t.Errorf("an ordinary question passes for a kept one:\n%s", forged)
	}
}
