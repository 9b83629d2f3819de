package main

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"log"
	"os"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/sluice-relay/sluice/engine/client"
)

const (
	session   = "bench"
	eventType = "x.demo.message.text"
	// window is how many events a publisher sends before it waits for their confirmation.
	window = 1000
)

type data struct {
	Text   string `json:"text"`
	Number int    `json:"number"`
	Last   bool   `json:"last"`
}

// envelope is what a peer's user builds and parses.
type envelope struct {
	AEP     string `json:"aep"`
	ID      string `json:"id"`
	Type    string `json:"type"`
	Time    string `json:"time"`
	Source  string `json:"source"`
	Agent   string `json:"agent"`
	Session string `json:"session"`
	Epoch   int    `json:"epoch"`
	Seq     int    `json:"seq"`
	Capture string `json:"capture"`
	Data    data   `json:"data"`
}

func main() {
	run := map[string]func(ctx context.Context, job, address string){"sluice": runSluice, "nats": runJetStream}[os.Args[1]]
	run(context.Background(), os.Args[2], os.Args[3])
}

func runSluice(ctx context.Context, job, address string) {
	c := must(client.Connect(client.Options{URL: "http://" + address, Agent: "bench"}))
	fmt.Println("ready")
	if job == "publish" {
		s := c.Session(session)
		publish(func(d data) { must(s.Emit(ctx, eventType, d)) }, func() { check(c.Flush(ctx)) })
	}
	var next counter
	for item, err := range c.Follow(ctx, client.FollowOptions{Filter: map[string]any{"session": session}, Cursor: "start"}) {
		if must(item, err).Event == nil {
			log.Fatal("a gap: ", item.Gap)
		}
		var d data
		check(json.Unmarshal(item.Event.Data, &d))
		next.receive(d)
	}
}

// runJetStream also creates the stream, for the programs in all languages.
func runJetStream(ctx context.Context, job, address string) {
	js := must(jetstream.New(must(nats.Connect(address))))
	stream := must(js.CreateOrUpdateStream(ctx, jetstream.StreamConfig{Name: session}))
	fmt.Println("ready")
	if job == "publish" {
		send := func(d data) {
			now := time.Now().UTC().Format("2006-01-02T15:04:05.000Z")
			e := envelope{"0.1", rand.Text(), eventType, now, "aep://host/agent/bench/session/" + session, "bench", session, 1, d.Number, "full", d}
			must(js.PublishAsync(session, must(json.Marshal(e))))
		}
		publish(send, func() { <-js.PublishAsyncComplete() })
	}
	var next counter
	consumer := must(stream.OrderedConsumer(ctx, jetstream.OrderedConsumerConfig{}))
	<-must(consumer.Consume(func(m jetstream.Msg) {
		var e envelope
		check(json.Unmarshal(m.Data(), &e))
		next.receive(e.Data)
	})).Closed()
}

// publish never returns.
func publish(send func(data), flush func()) {
	var count, rate int
	for sent := 0; ; sent += count {
		must(fmt.Scanln(&count, &rate))
		began := time.Now()
		for i := range count {
			if rate > 0 {
				time.Sleep(time.Until(began.Add(time.Duration(i) * time.Second / time.Duration(rate))))
			}
			last := i == count-1
			send(data{"thirty bytes of a model's text", sent + i, last})
			if last || (i+1)%window == 0 {
				flush()
			}
		}
		fmt.Println("done")
	}
}

// counter is the number of the event that a follower expects.
type counter int

func (c *counter) receive(d data) {
	if d.Number != int(*c) {
		log.Fatalf("got event %d instead of %d", d.Number, *c)
	}
	*c++
	if d.Last {
		fmt.Println("done")
	}
}

func must[T any](v T, err error) T {
	check(err)
	return v
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
