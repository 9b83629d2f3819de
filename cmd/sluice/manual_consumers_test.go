package main

import (
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/manual"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// goConsumerHead is what the page leaves out of the consumer in Go.
const goConsumerHead = `package main
import ("bufio"; "fmt"; "log"; "net/http"; "os"; "strings"; "time")
`

// The short consumers print each event once and whole, although their connection
// breaks within one, and they print the gap that a restart leaves (R834).
func TestManualConsumersResume(t *testing.T) {
	t.Parallel()
	for _, language := range []string{"python", "js", "go"} {
		t.Run(language, func(t *testing.T) {
			t.Parallel()
			source := manual.ExampleUnder(t, "reading.md", "A consumer without a library", language).Text
			if lines := strings.Count(source, "\n"); lines >= 20 {
				t.Errorf("the consumer has %d lines", lines)
			}
			r := manual.NewRunner(t, "AEP_TOKEN=a+b")
			r.Serve("sluice serve")
			proxy, url := startProxy(r)
			consumer := manual.Example{Language: language, Text: strings.Replace(source, "http://127.0.0.1:8787", url, 1)}
			if language == "go" {
				consumer = buildConsumer(r, consumer.Text)
			}
			var want []string
			publish := func(id, text string) {
				event := relaytest.Event{ID: id, Session: id, Data: `{"message":"` + text + `"}`}.JSON()
				r.Save("event.json", event)
				r.RunScript("sluice emit <event.json")
				want = append(want, event)
			}

			publish("earlier", "")
			r.Start(consumer)
			output := r.Last
			r.Await(`"earlier"`, output)
			publish("live", "")
			r.Await(`"live"`, output)

			proxy.CutAfter(1000)
			publish("cut", strings.Repeat("€", 50_000)) // spans many reads, and splits characters
			r.Await("reconnecting", output)
			publish("missed", "")
			proxy.Release()
			r.Await(`"missed"`, output)

			proxy.Drop(true)
			r.Serve("sluice serve")
			want = append(want, "the gap")
			publish("restarted", "")
			proxy.Release()
			r.Await(`"restarted"`, output)

			printed := regexp.MustCompile(`{"type":"gap","reason":"restored".*`).ReplaceAllString(r.Read(output), "the gap")
			got := regexp.MustCompile(`(?m)^({.*|the gap)$`).FindAllString(printed, -1)
			if !slices.Equal(got, want) {
				t.Errorf("got %.200q\nwant %.200q", got, want)
			}

			r.Env = append(r.Env, "AEP_TOKEN=wrong")
			r.Start(consumer)
			r.Await("401...nauthorized", r.Last)
		})
	}
}

// buildConsumer compiles a main function, and returns an example that runs it.
func buildConsumer(r *manual.Runner, source string) manual.Example {
	r.Save("consumer.go", goConsumerHead+source)
	build := exec.Command("go", "build", "-o", "bin/consumer", "consumer.go")
	build.Dir = r.Dir
	if out, err := build.CombinedOutput(); err != nil {
		r.T.Fatalf("%v\n%s", err, out)
	}
	return manual.Example{Language: "sh", Text: "consumer"}
}
