package otlptest

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/aep/aepclient/sessions"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/scriptmodel"
)

// Planted begins every private text that a test gives to an agent.
const Planted = "PLANTED"

// Relay is a relay and a token that may observe it.
type Relay struct{ URL, Token string }

// Rows returns the snapshot that the board starts with, sorted by session.
func (r Relay) Rows(tb testing.TB) []sessions.Session {
	tb.Helper()
	rows := decode[sessions.Session](tb, r.get(tb, watch))
	slices.SortFunc(rows, func(a, b sessions.Session) int { return strings.Compare(a.Name, b.Name) })
	return slices.DeleteFunc(rows, func(row sessions.Session) bool { return row.Name == "" })
}

const (
	watch  = "/sessions?watch=1"
	replay = "/stream?cursor=start&live=0"
)

type event struct {
	Type string
	Data struct {
		Tool       struct{ Name string }
		Input      int `json:"gen_ai.usage.input_tokens"`
		Output     int `json:"gen_ai.usage.output_tokens"`
		CacheRead  int `json:"gen_ai.usage.cache_read.input_tokens"`
		CacheWrite int `json:"gen_ai.usage.cache_creation.input_tokens"`
	}
}

// Await waits until both the rows and the usage events add up to the usage, and
// the runs and tool calls have ended as in ends. An end is the event's type and
// the tool's name, such as "tool.failed Bash". Their order does not matter.
func (r Relay) Await(tb testing.TB, usage func() scriptmodel.Usage, ends ...string) {
	tb.Helper()
	ends = slices.Sorted(slices.Values(ends))
	poll.NoError(tb, func() error {
		var sum scriptmodel.Usage
		var ended []string
		for _, e := range decode[event](tb, r.get(tb, replay)) {
			switch e.Type {
			case "x.sluice.usage.reported":
				sum.Requests++
				sum.Input += e.Data.Input
				sum.Output += e.Data.Output
				sum.CacheRead += e.Data.CacheRead
				sum.CacheWrite += e.Data.CacheWrite
			case "tool.completed", "tool.failed", "tool.denied", "run.finished", "run.failed":
				ended = append(ended, strings.TrimSpace(e.Type+" "+e.Data.Tool.Name))
			}
		}
		slices.Sort(ended)
		want := usage()
		if sum != want || !slices.Equal(ended, ends) {
			return fmt.Errorf("the events have %+v and %q, want %+v and %q", sum, ended, want, ends)
		}
		var input, output int
		for _, row := range r.Rows(tb) {
			input += int(row.Usage.InputTokens)
			output += int(row.Usage.OutputTokens)
		}
		if input != want.Input || output != want.Output {
			return fmt.Errorf("the rows have %d input and %d output tokens, want %+v", input, output, want)
		}
		return nil
	})
}

// CheckPrivate fails the test if Planted is in what the relay serves, in its
// data directory or in its log.
func (r Relay) CheckPrivate(tb testing.TB, dir, log string) {
	tb.Helper()
	var files strings.Builder
	if err := filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.Type().IsRegular() {
			return err
		}
		content, err := os.ReadFile(path)
		files.Write(content)
		return err
	}); err != nil {
		tb.Fatal(err)
	}
	// Each place must show a harmless text, or the search would prove nothing.
	check := func(place, text, harmless string) {
		tb.Helper()
		if !strings.Contains(text, harmless) {
			tb.Errorf("%s: %q is missing", place, harmless)
		}
		if i := strings.Index(text, Planted); i >= 0 {
			tb.Errorf("%s: private text in %q", place, text[max(i-200, 0):min(i+50, len(text))])
		}
	}
	check("the files", files.String(), "usage") // compression keeps the first occurrence of a word
	check("the log", log, "/v1/")
	for _, target := range []string{replay + "&capture=full", watch + "&capture=full", "/sessions"} {
		check(target, strings.Join(r.get(tb, target), "\n"), ".otel")
	}
}

// get returns the lines of a response, up to the end of a snapshot.
func (r Relay) get(tb testing.TB, target string) (lines []string) {
	tb.Helper()
	request, err := http.NewRequest(http.MethodGet, r.URL+target, nil)
	if err != nil {
		tb.Fatal(err)
	}
	request.Header.Set("Authorization", "Bearer "+r.Token)
	request.Close = true
	response, err := (&http.Client{Timeout: poll.Patience}).Do(request)
	if err != nil {
		tb.Fatal(err)
	}
	defer response.Body.Close()
	scanner := bufio.NewScanner(response.Body)
	for scanner.Scan() && !strings.Contains(scanner.Text(), `"snapshot.end"`) {
		lines = append(lines, scanner.Text())
	}
	if scanner.Err() != nil || response.StatusCode != http.StatusOK {
		tb.Fatalf("GET %s: %s %q, %v", target, response.Status, lines, scanner.Err())
	}
	return lines
}

// decode returns the data of the server-sent events in lines.
func decode[T any](tb testing.TB, lines []string) (all []T) {
	tb.Helper()
	for _, line := range lines {
		if data, ok := strings.CutPrefix(line, "data: "); ok {
			var v T
			if err := json.Unmarshal([]byte(data), &v); err != nil {
				tb.Fatalf("%s: %v", data, err)
			}
			all = append(all, v)
		}
	}
	return all
}
