package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"time"

	"github.com/sluice-relay/sluice/engine/client"
)

func run(ctx context.Context, s *client.Session, r request) (any, error) {
	var id string
	results := []any{}
	err := s.Run(ctx, r.Prompt, func(ctx context.Context, run *client.Run) error {
		id = run.ID()
		for _, step := range r.Steps {
			result, err := doStep(ctx, run, step)
			if err != nil && !step.Swallow {
				return err
			}
			if err != nil {
				result = object{"error": describe(err)}
			}
			results = append(results, result)
		}
		return nil
	})
	return object{"id": id, "steps": results}, err
}

func doStep(ctx context.Context, run *client.Run, r request) (any, error) {
	r.Timeout *= time.Millisecond
	switch r.Op {
	case "emit":
		return emit(ctx, run, r)
	case "ask":
		return ask(ctx, run, r)
	case "usage":
		u := r.Usage
		return nil, run.Usage(ctx, client.Usage{Model: u.Model, InputTokens: u.InputTokens, OutputTokens: u.OutputTokens, Cost: u.Cost, Currency: u.Currency})
	case "reply":
		w, err := run.Reply(client.ReplyOptions{})
		if err != nil {
			return nil, err
		}
		for _, piece := range r.Pieces {
			if err := w.Write(ctx, piece); err != nil {
				return nil, err
			}
		}
		return w.ID(), nil
	case "wait":
		<-ctx.Done()
		return nil, nil
	case "fail":
		return nil, errors.New(r.Fail)
	}
	return nil, fmt.Errorf("unknown step %q", r.Op)
}

func runMany(ctx context.Context, s *client.Session, r request) error {
	one := withRun
	if r.ByHand {
		one = byHand
	}
	for range r.Count {
		if err := one(ctx, s, r.Events); err != nil {
			return err
		}
	}
	return nil
}

func withRun(ctx context.Context, s *client.Session, events int) error {
	return s.Run(ctx, "p", func(ctx context.Context, run *client.Run) error {
		for i := range events {
			if _, err := run.Emit(ctx, "tool.completed", object{"i": i}); err != nil {
				return err
			}
		}
		return run.Usage(ctx, client.Usage{Model: "m", InputTokens: 10, OutputTokens: 2, Cost: 0.5, Currency: "USD"})
	})
}

func byHand(ctx context.Context, s *client.Session, events int) error {
	run := client.Attributes{"run": rand.Text()}
	if _, err := s.Emit(ctx, "run.started", object{"trigger": "user", "prompt": "p"}, run); err != nil {
		return err
	}
	for i := range events {
		if _, err := s.Emit(ctx, "tool.completed", object{"i": i}, run); err != nil {
			return err
		}
	}
	usage := object{
		"gen_ai.request.model": "m", "gen_ai.usage.input_tokens": 10, "gen_ai.usage.output_tokens": 2,
		"cost": object{"total": 0.5, "currency": "USD"},
	}
	if _, err := s.Emit(ctx, "x.sluice.usage.reported", usage, run, client.Attributes{"capture": "metadata"}); err != nil {
		return err
	}
	_, err := s.Emit(ctx, "run.finished", object{}, run)
	return err
}
