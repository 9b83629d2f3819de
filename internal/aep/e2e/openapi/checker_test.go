package openapi

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"testing"

	"github.com/getkin/kin-openapi/openapi3"
	"github.com/getkin/kin-openapi/openapi3filter"
	"github.com/getkin/kin-openapi/routers"

	"github.com/sluice-relay/sluice/internal/aep/board"
	"github.com/sluice-relay/sluice/internal/testrig/fixture"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

func TestMain(m *testing.M) {
	for _, opaque := range []string{"text/html", "text/event-stream", "application/x-ndjson", "application/x-protobuf"} {
		openapi3filter.RegisterBodyDecoder(opaque, openapi3filter.FileBodyDecoder)
	}
	os.Exit(fixture.Main(m))
}

var strict = &openapi3filter.Options{IncludeResponseStatus: true, AuthenticationFunc: openapi3filter.NoopAuthenticationFunc}

// load returns the valid document that a relay serves without a token.
func load(t *testing.T, f *fixture.Relay) *openapi3.T {
	t.Helper()
	doc, err := openapi3.NewLoader().LoadFromData(f.Do(t, "GET", f.Request("GET", "/openapi.json")).Body)
	fixture.NoError(t, err)
	fixture.NoError(t, doc.Validate(t.Context()))
	for _, schema := range doc.Components.Schemas {
		forbidOtherMembers(schema)
	}
	for _, item := range doc.Paths.Map() {
		for _, operation := range item.Operations() {
			for _, response := range operation.Responses.Map() {
				for _, media := range response.Value.Content {
					forbidOtherMembers(media.Schema)
				}
			}
		}
	}
	return doc
}

// forbidOtherMembers closes the objects of a schema that say nothing of other members.
func forbidOtherMembers(ref *openapi3.SchemaRef) {
	if ref == nil {
		return
	}
	s := ref.Value
	if len(s.Properties) > 0 && s.AdditionalProperties.Schema == nil {
		s.AdditionalProperties.Has = new(false)
	}
	forbidOtherMembers(s.Items)
	for _, member := range s.Properties {
		forbidOtherMembers(member)
	}
}

// checker sends requests to a relay, and checks each exchange against doc.
type checker struct {
	t     *testing.T
	doc   *openapi3.T
	relay *fixture.Relay
	token string
	seen  map[string]bool // by responseName
}

func responseName(method, path string, status any) string {
	return fmt.Sprint(method, " ", path, " ", status)
}

func (c checker) as(token string) checker {
	c.token = token
	return c
}

// request is what a test sends. The line is a method and a target.
type request struct {
	line, body string
	headers    []string
}

func call(line string, headers ...string) request { return request{line: line, headers: headers} }

func (r request) with(body string, headers ...string) request {
	return request{r.line, body, append(headers, r.headers...)}
}

// want sends a request and checks the response, which must have the status.
func (c checker) want(status int, r request) *relaytest.Response {
	c.t.Helper()
	method, target, _ := strings.Cut(r.line, " ")
	text := c.relay.Request(method, target, c.headers(r)...) + r.body
	conn := c.relay.Connect(c.t)
	defer conn.Close()
	fixture.NoError(c.t, conn.SendString(text))
	response, err := conn.ReadResponse(method, poll.Patience)
	fixture.NoError(c.t, err)
	c.check(status, r, response)
	return response
}

func (c checker) headers(r request) []string {
	headers := append([]string{fmt.Sprint("Content-Length: ", len(r.body))}, r.headers...)
	if c.token != "" {
		headers = append(headers, "Authorization: Bearer "+c.token)
	}
	return headers
}

// check validates a response, and its request too unless that was refused.
func (c checker) check(status int, r request, response *relaytest.Response) {
	c.t.Helper()
	if response.Status != status {
		c.t.Errorf("%s: got %d %s, want %d", r.line, response.Status, response.Body, status)
		return
	}
	input := c.input(r)
	described := input.Route.Operation.Responses.Status(status)
	if described == nil {
		c.t.Errorf("%s: the status %d is not described", r.line, status)
		return
	}
	c.seen[responseName(input.Route.Method, input.Route.Path, status)] = true
	if status < 400 {
		if err := openapi3filter.ValidateRequest(c.t.Context(), input); err != nil {
			c.t.Errorf("%s: %v", r.line, err)
		}
		for name := range input.Request.URL.Query() {
			if input.Route.Operation.Parameters.GetByInAndName("query", name) == nil {
				c.t.Errorf("%s: the parameter %s is not described", r.line, name)
			}
		}
	}
	err := openapi3filter.ValidateResponse(c.t.Context(), &openapi3filter.ResponseValidationInput{
		RequestValidationInput: input, Status: status, Header: response.Header,
		Body: io.NopCloser(bytes.NewReader(response.Body)), Options: strict,
	})
	if err != nil || len(described.Value.Content) == 0 && len(response.Body) > 0 {
		c.t.Errorf("%s: %d %s is not as described: %v", r.line, status, response.Body, err)
	}
}

func (c checker) input(r request) *openapi3filter.RequestValidationInput {
	method, target, _ := strings.Cut(r.line, " ")
	req, err := http.NewRequest(method, target, strings.NewReader(r.body))
	fixture.NoError(c.t, err)
	for _, header := range r.headers {
		name, value, _ := strings.Cut(header, ": ")
		req.Header.Add(name, value)
	}
	path := req.URL.Path
	file, isFile := strings.CutPrefix(path, "/board/")
	if isFile {
		path = board.Route
	}
	item := c.doc.Paths.Value(path)
	return &openapi3filter.RequestValidationInput{
		Request: req, PathParams: map[string]string{"file": file}, Options: strict,
		Route: &routers.Route{Spec: c.doc, Path: path, PathItem: item, Method: method, Operation: item.GetOperation(method)},
	}
}

// stream opens a stream. The function that it returns reads messages up to one
// of a type, and checks each against the named schema.
func (c checker) stream(target, schema string) (readUntil func(messageType string)) {
	c.t.Helper()
	s, err := relaytest.OpenStream(c.relay.Addr, relaytest.WithToken(target, c.token), relaytest.StreamOptions{})
	fixture.NoError(c.t, err)
	c.t.Cleanup(func() { _ = s.Close() })
	c.check(200, call("GET "+target), s.Response)
	return func(messageType string) {
		c.t.Helper()
		var message map[string]any
		for message["type"] != messageType {
			block, err := s.Next(poll.Patience)
			if err != nil {
				c.t.Fatalf("%s: no %s: %v", target, messageType, err)
			}
			if block.Data == "" {
				continue
			}
			message = nil
			fixture.NoError(c.t, json.Unmarshal([]byte(block.Data), &message))
			if err := c.doc.Components.Schemas[schema].Value.VisitJSON(message); err != nil {
				c.t.Errorf("%s: %s is no %s: %v", target, block.Data, schema, err)
			}
		}
	}
}
