package main

import (
	"fmt"
	"sync"
	"testing"
)

// forEachRival runs a test on all rivals.
func forEachRival(t *testing.T, test func(t *testing.T, addr string)) {
	for _, r := range rivals {
		t.Run(r.name, func(t *testing.T) { test(t, startRival(t, r.name)) })
	}
}

// TestFanOut checks every frame of every consumer, in order and byte by byte,
// while one consumer reads nothing until the others have all.
func TestFanOut(t *testing.T) {
	const consumers, count, size, batch = 50, 200, 16 << 10, 8
	forEachRival(t, func(t *testing.T, addr string) {
		list := events(count, size, "s0")
		slow := dial(t, addr, "/ws", true)
		errs := make(chan error, consumers-1)
		for i := range consumers - 1 {
			s := dial(t, addr, "/ws", false)
			go func() {
				err := s.expect(list)
				if err != nil {
					err = fmt.Errorf("consumer %d: %w", i, err)
				}
				errs <- err
			}()
		}
		publisher := dial(t, addr, "/pub", false)
		for i := 0; i < count; i += batch {
			publisher.send(list[i : i+batch]...)
		}
		for range consumers - 1 {
			if err := <-errs; err != nil {
				t.Error(err)
			}
		}
		if err := slow.expect(list); err != nil {
			t.Errorf("slow consumer: %v", err)
		}
	})
}

// TestTopics checks that a topic's consumer gets its events only, and one
// without a topic gets all.
func TestTopics(t *testing.T) {
	forEachRival(t, func(t *testing.T, addr string) {
		topics := []string{"a", "b", "c"}
		list := events(90, 300, topics...)
		var wg sync.WaitGroup
		for _, topic := range []string{"", "a", "b", "b"} {
			var want []string
			for i, e := range list {
				if topic == "" || topic == topics[i%len(topics)] {
					want = append(want, e)
				}
			}
			s := dial(t, addr, "/ws?topic="+topic, false)
			wg.Go(func() {
				if err := s.expect(want); err != nil {
					t.Errorf("topic %q: %v", topic, err)
				}
			})
		}
		publisher := dial(t, addr, "/pub?topics=1", false)
		publisher.send(list[:10]...)
		for _, e := range list[10:] {
			publisher.send(e)
		}
		wg.Wait()
	})
}

// TestComingAndGoing checks that consumers who leave disturb nobody, and that
// one who comes later gets what is published from then on.
func TestComingAndGoing(t *testing.T) {
	forEachRival(t, func(t *testing.T, addr string) {
		list := events(60, 600, "s0")
		staying := dial(t, addr, "/ws", false)
		leaving := dial(t, addr, "/ws", false)
		publisher := dial(t, addr, "/pub", false)
		publisher.send(list[:20]...)
		for _, s := range []*socket{staying, leaving} {
			if err := s.expect(list[:20]); err != nil {
				t.Fatal(err)
			}
		}
		_ = leaving.conn.Close()
		late := dial(t, addr, "/ws", false)
		publisher.send(list[20:]...)
		for _, s := range []*socket{staying, late} {
			if err := s.expect(list[20:]); err != nil {
				t.Error(err)
			}
		}
	})
}
