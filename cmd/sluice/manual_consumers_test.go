package main

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/manual"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// The short consumer prints each event once and whole, although its connection
// breaks within one, and it prints the gap that a restart leaves (R834). It gives
// up on a bad token.
func TestManualConsumerResumes(t *testing.T) {
	t.Parallel()
	source := manual.ExampleUnder(t, "reading.md", "A consumer without a library", "python").Text
	if lines := strings.Count(source, "\n"); lines > 20 {
		t.Errorf("the consumer has %d lines", lines)
	}
	r := manual.NewRunner(t, "AEP_TOKEN=a+b")
	r.Serve("sluice serve")
	proxy, url := startProxy(r)
	consumer := manual.Example{Language: "python", Text: strings.Replace(source, "http://127.0.0.1:8787", url, 1)}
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

	r.Save("reader.py", consumer.Text)
	r.RunScript(`AEP_TOKEN=wrong python3 reader.py || echo "exit $?"`)
	r.Await("401: Unauthorized\nexit 1", r.Last)
}
