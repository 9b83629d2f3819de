package scriptmodel

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
)

// Model is an http.Handler. The zero value has no scripts.
type Model struct {
	// Deltas makes the Responses API also stream its text, and repeat its output
	// at the end. OpenAI's libraries read those, and Codex does not.
	Deltas bool

	ids atomic.Int64

	mu       sync.Mutex
	scripts  [][]Step
	requests []Request
	usage    Usage
}

// Request is a POST that the model has received.
type Request struct {
	Path   string
	Header http.Header
	Body   string
	Prompt string // of the script that answers it, or ""
	Usage  Usage  // what the answer has reported; zero until then
}

// Requests returns all requests so far, the oldest first.
func (m *Model) Requests() []Request {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Clone(m.requests)
}

// Saw reports whether the body of any request contains text, which is not escaped for JSON.
func (m *Model) Saw(text string) bool {
	return slices.ContainsFunc(m.Requests(), func(r Request) bool { return strings.Contains(r.Body, text) })
}

// Turns returns how many requests a prompt's script has received.
func (m *Model) Turns(prompt string) int {
	return len(slices.DeleteFunc(m.Requests(), func(r Request) bool { return r.Prompt != prompt }))
}

type object = map[string]any

// api reads the requests and writes the responses of one vendor.
type api struct {
	read  func(request) conversation
	write func(reply)
}

func apiAt(path string) (api, bool) {
	switch {
	case strings.HasSuffix(path, "/messages"):
		return api{readMessages, writeMessages}, true
	case strings.HasSuffix(path, "/responses"):
		return api{readResponses, writeResponses}, true
	case strings.HasSuffix(path, "/chat/completions"):
		return api{readMessages, writeChat}, true
	case strings.HasSuffix(path, ":generateContent"), strings.HasSuffix(path, ":streamGenerateContent"):
		return api{readGemini, writeGemini}, true
	}
	return api{}, false
}

func (m *Model) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.Method != http.MethodPost {
		http.NotFound(w, r)
		return
	}
	body, err := io.ReadAll(r.Body)
	if err != nil {
		return // the agent has gone
	}
	seen := Request{Path: r.URL.Path, Header: r.Header, Body: string(body)}
	out := reply{w: w, ids: &m.ids, deltas: m.Deltas}
	vendor, known := apiAt(seen.Path)
	if !known {
		m.record(seen)
		out.json(http.StatusOK, object{"input_tokens": 1000, "totalTokens": 1000}) // for the token counters
		return
	}
	var in request
	if err := json.Unmarshal(body, &in); err != nil {
		out.fail(http.StatusBadRequest, err.Error())
		return
	}
	c := vendor.read(in)
	out.Step, seen.Prompt = m.next(c)
	index := m.record(seen)
	out.spend = func(writesCache bool) Usage { return m.spend(index, writesCache) }
	if out.From != nil {
		out.Step = out.From(seen.Body)
	}
	if out.Hold != nil {
		select {
		case <-out.Hold:
		case <-r.Context().Done():
			return
		}
	}
	if out.Status != 0 {
		out.fail(out.Status, cmp.Or(out.Text, Failure))
		return
	}
	out.Calls = slices.Clone(out.Calls)
	for i, call := range out.Calls {
		out.Calls[i] = call.forTools(c.tools)
	}
	out.model, out.stream = in.Model, in.Stream || strings.Contains(seen.Path, ":stream")
	vendor.write(out)
}

func (m *Model) record(r Request) (index int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.requests = append(m.requests, r)
	return len(m.requests) - 1
}

// reply is a step on its way to the agent.
type reply struct {
	Step
	w      http.ResponseWriter
	ids    *atomic.Int64
	spend  func(writesCache bool) Usage
	model  string
	stream bool
	deltas bool
}

// isSilent reports whether the reply has calls and no text.
func (r reply) isSilent() bool { return len(r.Calls) > 0 && r.Text == "" }

func (r reply) id(prefix string) string { return fmt.Sprintf("%s_%06d", prefix, r.ids.Add(1)) }

func (r reply) json(status int, body object) {
	r.w.Header().Set("Content-Type", "application/json")
	r.w.WriteHeader(status)
	io.WriteString(r.w, encode(body))
}

func (r reply) fail(status int, message string) {
	r.json(status, object{"type": "error", "error": object{"type": "invalid_request_error", "code": status, "message": message}})
}

// event writes a server-sent event. If it has a name, that is also its type.
func (r reply) event(name string, data object) {
	r.w.Header().Set("Content-Type", "text/event-stream")
	if name != "" {
		data["type"] = name
		fmt.Fprintf(r.w, "event: %s\n", name)
	}
	fmt.Fprintf(r.w, "data: %s\n\n", encode(data))
}

func encode(v any) string {
	text, err := json.Marshal(v)
	if err != nil {
		panic(err) // a script's Input is not JSON
	}
	return string(text)
}
