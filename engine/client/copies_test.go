package client

import (
	"cmp"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"testing"
)

// Covers R4980.
func TestAReaderKeepsTheFilterOfItsCall(t *testing.T) {
	asked := make(chan string, 1)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		asked <- cmp.Or(r.FormValue("filter"), r.FormValue("agent"))
		w.WriteHeader(http.StatusBadRequest)
	}))
	defer server.Close()
	c, err := Connect(Options{URL: server.URL, Token: "t"})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = c.Close(t.Context()) }()

	agents := []string{"a"}
	filter := map[string]any{"agent": agents}
	items := c.Follow(t.Context(), FollowOptions{Filter: filter})
	updates := c.Watch(t.Context(), WatchOptions{Filter: filter})
	agents[0] = "b"
	for range items {
	}
	if got := <-asked; got != `{"agent":["a"]}` {
		t.Errorf("the follow asks for %s", got)
	}
	for range updates {
	}
	if got := <-asked; got != "a" {
		t.Errorf("the watch asks for %s", got)
	}
}

// Covers R4980.
func TestAnOrderKeepsTheAnswerOfItsCall(t *testing.T) {
	data := []byte(`{"option":"no"}`)
	o := Order{Data: data, Question: &Event{ID: "q", Data: data}}
	if err := o.detach(); err != nil {
		t.Fatal(err)
	}
	copy(data, `{"option":"ok"}`)
	for _, got := range []json.RawMessage{o.Data.(json.RawMessage), o.Question.Data} {
		if string(got) != `{"option":"no"}` {
			t.Errorf("the order has %s", got)
		}
	}
}
