package client

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"testing"
	"testing/synctest"
	"time"
)

// queuedTexts returns data.text of each queued event.
func queuedTexts(c *Client) (texts []string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, p := range c.events {
		texts = append(texts, value(p.text).text("data", "text"))
	}
	return texts
}

// R3402
func TestAWriterJoinsWholeCharacters(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := unlinked(t)
		w, _ := c.Session("s").Reply(ReplyOptions{})
		f := func(text string, wait time.Duration, want ...string) {
			t.Helper()
			err := w.Write(t.Context(), text)
			time.Sleep(wait)
			synctest.Wait()
			if got := queuedTexts(c); err != nil || !slices.Equal(got, want) {
				t.Fatalf("after %q: %q and %v, want %q", text, got, err, want)
			}
		}
		f("\xf0\x9f", time.Second)
		f("\x98\x80", 0, "😀")
		f("a", 99*time.Millisecond, "😀")
		f("b\xe2", time.Millisecond, "😀", "ab")
		f("\x82\xac\xff", defaultJoin, "😀", "ab", "€\uFFFD")
	})
}

// A model's stream often just ends when its context does (R3403).
func TestACancelledPipeAborts(t *testing.T) {
	c := unlinked(t)
	w, _ := c.Session("s").Reply(ReplyOptions{})
	ctx, cancel := context.WithCancel(t.Context())
	err := w.Pipe(ctx, func(yield func(string, error) bool) {
		yield("a", nil)
		cancel()
	})
	whole := value(c.events[1].text).get("data")
	if !errors.Is(err, context.Canceled) || string(whole) != `{"aborted":true,"pieces":1,"text":"a"}` {
		t.Errorf("got %v and %s", err, whole)
	}
}

// R3402, R3404
func TestWritersAndRepliesAreBounded(t *testing.T) {
	s := unlinked(t).Session("s")
	for i := range maxWriters + 1 {
		if _, err := s.Reply(ReplyOptions{}); (err != nil) != (i == maxWriters) {
			t.Fatalf("writer %d: %v", i, err)
		}
	}
	var r Replies
	add := func(id string, index int) []Reply {
		return r.Add(Item{Event: &Event{Type: typeDelta, Subject: id, Data: encode(object{"text": "x", "index": index})}})
	}
	for i := range maxReplies + 1 {
		add(strconv.Itoa(i), 0)
	}
	if kept, forgotten := add("1", 1)[0], add("0", 1)[0]; kept.Text != "xx" || !forgotten.Gap || len(r.byKey) != maxReplies {
		t.Errorf("got %+v and %+v among %d", kept, forgotten, len(r.byKey))
	}
}

func TestRepliesJoinTheHalvesOfAnEmoji(t *testing.T) {
	f := func(whole, want string, pieces ...string) {
		t.Helper()
		var r Replies
		var added string
		var last Reply
		add := func(typ, data string) {
			for _, last = range r.Add(Item{Event: &Event{Type: typ, Subject: "m", Data: []byte(data)}}) {
				added += last.Added
			}
		}
		for i, piece := range pieces {
			add(typeDelta, `{"index":`+strconv.Itoa(i)+`,"text":"`+piece+`"}`)
		}
		add(typeReplied, `{"pieces":`+strconv.Itoa(len(pieces))+whole+`}`)
		if last.Text != want || added != want || last.Gap || !last.Done {
			t.Errorf("%q: %+v after %q", pieces, last, added)
		}
	}
	f(`,"text":"Up 🚀 now"`, "Up 🚀 now", `Up \ud83d`, `\ude80 now`)
	f(`,"text":"🚀🚀"`, "🚀🚀", `\uD83D`, ``, `\uDE80\uD83D`, `\uDE80`)
	f(``, "a\uFFFDb", `a\ud83d`, `b`)
	f(``, "a\uFFFD", `a\ud83d`)
	f(`,"text":"a\ud83d"`, "a\uFFFD", `a\ud83d`)
}
