package client_test

import (
	"context"
	"fmt"
	"log"

	"github.com/sluice-relay/sluice/engine/client"
)

// The examples use the relay of "sluice up" or "sluice login", or SLUICE_URL and AEP_TOKEN.
func Example() {
	ctx := context.Background()
	sluice, err := client.Connect(client.Options{Agent: "builder"})
	if err != nil {
		log.Fatal(err)
	}
	session := sluice.Session("build-1")
	for _, typ := range []string{"session.started", "session.ended"} {
		if _, err := session.Emit(ctx, typ, nil); err != nil {
			log.Fatal(err)
		}
	}
	// Close returns once the relay has confirmed both events.
	if err := sluice.Close(ctx); err != nil {
		log.Fatal(err)
	}
}

func ExampleClient_Follow() {
	ctx := context.Background()
	sluice, err := client.Connect(client.Options{})
	if err != nil {
		log.Fatal(err)
	}
	defer sluice.Close(ctx)
	for item, err := range sluice.Follow(ctx, client.FollowOptions{Filter: map[string]any{"session": "build-1"}, Cursor: "start"}) {
		if err != nil {
			log.Fatal(err)
		}
		if item.Event == nil {
			fmt.Println("events may be missing:", item.Gap)
			continue
		}
		fmt.Println(item.Event.Seq, item.Event.Type) // save item.Cursor to resume here
		if item.Event.Type == "session.ended" {
			break
		}
	}
}

// The first update has all rows, and each later one follows a change. This
// program ends once no question is open.
func ExampleClient_Watch() {
	ctx := context.Background()
	sluice, err := client.Connect(client.Options{})
	if err != nil {
		log.Fatal(err)
	}
	defer sluice.Close(ctx)
	waiting := map[string]any{"state": "waiting"}
	for update, err := range sluice.Watch(ctx, client.WatchOptions{Filter: waiting}) {
		if err != nil {
			log.Fatal(err)
		}
		fmt.Println(len(update.Rows), "sessions wait for an answer")
		for key := range update.Rows {
			fmt.Println(" ", key.Session)
		}
		if len(update.Rows) == 0 {
			return
		}
	}
}

func ExampleSession_Ask() {
	ctx := context.Background()
	sluice, err := client.Connect(client.Options{Agent: "deployer"})
	if err != nil {
		log.Fatal(err)
	}
	defer sluice.Close(ctx)
	answer, err := sluice.Session("deploy-1").Ask(ctx, client.Question{Prompt: "Deploy to production?"})
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println("allowed:", answer.Allowed)
}

// An answer carries the digest of the question that was read, so it cannot approve another text.
func ExampleClient_Command() {
	ctx := context.Background()
	sluice, err := client.Connect(client.Options{Agent: "approver"})
	if err != nil {
		log.Fatal(err)
	}
	defer sluice.Close(ctx)
	questions := map[string]any{"type": "attention.requested", "session": "deploy-1"}
	for item, err := range sluice.Follow(ctx, client.FollowOptions{Filter: questions, Cursor: "start"}) {
		if err != nil {
			log.Fatal(err)
		}
		if item.Event == nil {
			continue
		}
		ack, err := sluice.Command(ctx, client.Order{
			Type: "control.attention.respond", Question: item.Event, Data: `{"answer":{"option":"allow"}}`,
		})
		if err != nil {
			log.Fatal(err)
		}
		fmt.Println(ack.Type)
		break
	}
}

// A handler runs once for each command, and the client acknowledges it.
func ExampleOptions_commands() {
	ctx := context.Background()
	work, stop := context.WithCancel(ctx)
	sluice, err := client.Connect(client.Options{Agent: "worker", Commands: map[string]func(context.Context, client.Command) error{
		"control.cancel": func(_ context.Context, command client.Command) error {
			fmt.Println("stopping", command.Session.Name())
			stop()
			return nil
		},
	}})
	if err != nil {
		log.Fatal(err)
	}
	defer sluice.Close(ctx)
	// Commands reach a session from its first event on.
	if _, err := sluice.Session("work-1").Emit(ctx, "session.started", nil); err != nil {
		log.Fatal(err)
	}
	<-work.Done()
}
