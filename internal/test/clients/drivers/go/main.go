package main

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"maps"
	"os"
	"runtime"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/sluice-relay/sluice/engine/client"
)

type object = map[string]any

// request has the members of all operations. Durations are in milliseconds.
type request struct {
	N, Target, Count, First int
	Op, URL, Token, Agent   string
	TokenFrom               string `json:"token_from"`
	MaxPending              int    `json:"max_pending"`
	ShowFleet               bool   `json:"show_fleet"`
	FailWhenFull            bool   `json:"fail_when_full"`
	Compress                bool
	Fleet                   string
	Epoch                   *int64
	Source, As, Handle      string
	Timeout, Heartbeat      time.Duration
	Delay, Join             *time.Duration
	Commands, Options, From []string
	Addressed, Repeatable   bool
	Key                     string
	Wait                    *bool
	DigestOptional          bool `json:"digest_optional"`
	Session, Type, ID       string
	Prompt, Capture, Cursor string
	Shared, Text            bool
	Last                    int
	Data, Event, Question   json.RawMessage
	Attributes              client.Attributes
	Filter                  object
	Run, Step, Cause, Fail  string
	Pieces                  []string
	Aborted                 bool
	Items                   []client.Item
	Since                   time.Time
	Fields                  []client.Field
	Labels                  map[string]string
	Steps                   []request
	Swallow                 bool
	Events                  int
	ByHand                  bool `json:"by_hand"`
	Select                  struct {
		State                   string
		Since                   time.Time
		AskedSince              time.Time `json:"asked_since"`
		AskedBefore             time.Time `json:"asked_before"`
		By, Session, Key, Fleet string
	}
	Usage struct {
		Model, Currency string
		InputTokens     int64 `json:"input_tokens"`
		OutputTokens    int64 `json:"output_tokens"`
		Cost            float64
	}
}

type driver struct {
	// The suite awaits the replies to connect, follow and watch before it uses these.
	client *client.Client
	next   func() (object, error, bool)
	leave  func()

	cancels sync.Map // of requests in progress, by their number
	handles sync.Map // of sessions
	writers sync.Map // of replies, by their ID
	output  sync.Mutex
}

func main() {
	d := &driver{leave: func() {}}
	lines := bufio.NewScanner(os.Stdin)
	lines.Buffer(nil, 8<<20)
	for lines.Scan() {
		var r request
		if err := json.Unmarshal(lines.Bytes(), &r); err != nil {
			d.print(object{"n": r.N, "error": describe(err)})
			continue
		}
		r.Timeout *= time.Millisecond
		ctx, cancel := context.WithCancel(context.Background())
		d.cancels.Store(r.N, cancel)
		go func() {
			defer d.cancels.Delete(r.N)
			result, err := d.do(ctx, r)
			if err == nil {
				d.print(object{"n": r.N, "result": result})
				return
			}
			failure := describe(err)
			if r.Op == "emit" && r.Count > 0 {
				failure["done"] = result
			}
			d.print(object{"n": r.N, "error": failure})
		}()
	}
}

func (d *driver) print(line object) {
	d.output.Lock()
	defer d.output.Unlock()
	if err := json.NewEncoder(os.Stdout).Encode(line); err != nil {
		panic(err)
	}
}

func describe(err error) object {
	if e, ok := errors.AsType[*client.Error](err); ok {
		return object{"kind": e.Kind, "reason": e.Reason, "message": e.Error()}
	}
	return object{"kind": "other", "reason": "", "message": err.Error()}
}

func (d *driver) do(ctx context.Context, r request) (any, error) {
	switch r.Op {
	case "connect":
		return nil, d.connect(r)
	case "emit":
		return emit(ctx, d.session(r), r)
	case "session":
		s, err := d.client.OpenSession(r.Session, client.SessionOptions{Shared: r.Shared, Epoch: r.Epoch, Source: r.Source, Attributes: r.Attributes})
		if err == nil && r.As != "" {
			d.handles.Store(r.As, s)
		}
		return nil, err
	case "release":
		d.session(r).Release()
		return nil, nil
	case "send":
		return nil, d.client.Send(ctx, r.Event)
	case "flush":
		return nil, d.client.Flush(ctx)
	case "close":
		return nil, d.client.Close(ctx)
	case "ask":
		return ask(ctx, d.session(r), r)
	case "run":
		return run(ctx, d.session(r), r)
	case "runs":
		return nil, runMany(ctx, d.session(r), r)
	case "withdraw":
		return d.session(r).Withdraw(ctx, r.Key)
	case "abort":
		if cancel, running := d.cancels.Load(r.Target); running {
			cancel.(context.CancelFunc)()
		}
		return nil, nil
	case "command":
		return d.command(ctx, r)
	case "follow":
		d.follow(r)
		return nil, nil
	case "watch":
		d.watch(r)
		return nil, nil
	case "reply":
		w, err := d.session(r).Reply(client.ReplyOptions{ID: r.ID, Join: optional(r.Join), Attributes: r.Attributes})
		if err != nil {
			return nil, err
		}
		d.writers.Store(w.ID(), w)
		return w.ID(), nil
	case "write", "end", "pipe":
		return nil, d.write(ctx, r)
	case "replies":
		var replies client.Replies
		var changed []client.Reply
		for _, item := range r.Items {
			changed = append(changed, replies.Add(item)...)
		}
		return changed, nil
	case "sessions":
		return d.client.Sessions(ctx, client.SessionsOptions{Filter: r.Filter, Since: r.Since})
	case "approvals":
		return d.client.Approvals(ctx, client.ApprovalsOptions(r.Select))
	case "memory":
		var stats runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&stats)
		return stats.HeapAlloc, nil
	case "next":
		return d.take(max(r.Count, 1))
	}
	return nil, fmt.Errorf("unknown operation %q", r.Op)
}

func (d *driver) connect(r request) (err error) {
	o := client.Options{
		URL: r.URL, Token: r.Token, Agent: r.Agent, MaxPending: r.MaxPending, Timeout: r.Timeout,
		Heartbeat: r.Heartbeat * time.Millisecond, FailWhenFull: r.FailWhenFull,
		Commands:  map[string]func(context.Context, client.Command) error{},
		OnProblem: func(err error) { d.print(object{"problem": describe(err)}) },
	}
	if r.TokenFrom != "" {
		o.TokenFunc = func(context.Context) (string, error) {
			text, err := os.ReadFile(r.TokenFrom)
			return strings.TrimSpace(string(text)), err
		}
	}
	for _, typ := range r.Commands {
		o.Commands[typ] = d.handle
	}
	d.client, err = client.Connect(o)
	return err
}

func (d *driver) handle(ctx context.Context, c client.Command) error {
	d.print(object{"handled": object{"event": c.Event.Raw, "by": c.By, "session": c.Session.Name()}})
	var data struct {
		Sleep      time.Duration
		Fail, Emit string
	}
	_ = json.Unmarshal(c.Event.Data, &data) // other data asks for nothing
	time.Sleep(data.Sleep * time.Millisecond)
	switch {
	case data.Fail != "":
		return errors.New(data.Fail)
	case data.Emit != "":
		_, err := c.Session.Emit(ctx, data.Emit, nil)
		return err
	}
	return nil
}

func (d *driver) session(r request) *client.Session {
	if s, known := d.handles.Load(r.Handle); known {
		return s.(*client.Session)
	}
	if r.Shared {
		return d.client.SharedSession(r.Session)
	}
	return d.client.Session(r.Session)
}

// publisher is a session or a run.
type publisher interface {
	Emit(context.Context, string, any, ...client.Attributes) (string, error)
	Ask(context.Context, client.Question) (client.Answer, error)
}

func ask(ctx context.Context, s publisher, r request) (any, error) {
	a, err := s.Ask(ctx, client.Question{
		Prompt: r.Prompt, Options: r.Options, Text: r.Text, From: r.From, Capture: r.Capture, Timeout: r.Timeout,
		Addressed: r.Addressed, DigestOptional: r.DigestOptional, Run: r.Run, Step: r.Step, Cause: r.Cause,
		Key: r.Key, NoWait: r.Wait != nil && !*r.Wait, Repeatable: r.Repeatable, Fields: r.Fields, Labels: r.Labels,
	})
	return object{"allowed": a.Allowed, "option": a.Option, "text": a.Text, "by": a.By, "values": a.Values}, err
}

// emit returns the last id, or with an error how many events it has emitted.
func emit(ctx context.Context, s publisher, r request) (result any, err error) {
	if r.Count == 0 {
		return s.Emit(ctx, r.Type, r.Data, r.Attributes)
	}
	var given object
	_ = json.Unmarshal(r.Data, &given) // there may be none
	for done := range r.Count {
		data := object{"i": r.First + done}
		maps.Copy(data, given)
		if result, err = s.Emit(ctx, r.Type, data, r.Attributes); err != nil {
			return done, err
		}
	}
	return result, nil
}

func (d *driver) write(ctx context.Context, r request) error {
	stored, _ := d.writers.Load(r.ID)
	w := stored.(*client.ReplyWriter)
	switch {
	case r.Aborted:
		return w.Abort(ctx)
	case r.Op == "end":
		return w.End(ctx)
	case r.Op == "pipe":
		return w.Pipe(ctx, r.source)
	}
	for _, piece := range r.Pieces {
		if err := w.Write(ctx, piece); err != nil {
			return err
		}
	}
	return nil
}

func (r request) source(yield func(string, error) bool) {
	for _, piece := range r.Pieces {
		if !yield(piece, nil) {
			return
		}
	}
	if r.Fail != "" {
		yield("", errors.New(r.Fail))
	}
}

// optional converts milliseconds for an option whose zero value is its default.
func optional(millis *time.Duration) time.Duration {
	if millis == nil {
		return 0
	}
	return cmp.Or(*millis*time.Millisecond, -1)
}

func (d *driver) command(ctx context.Context, r request) (any, error) {
	o := client.Order{Session: r.Session, Type: r.Type, Data: r.Data, ID: r.ID, Attributes: r.Attributes, Timeout: r.Timeout}
	if r.Question != nil {
		if err := json.Unmarshal(r.Question, &o.Question); err != nil {
			return nil, err
		}
	}
	ack, err := d.client.Command(ctx, o)
	return ack.Raw, err
}

func (d *driver) follow(r request) {
	o := client.FollowOptions{Filter: r.Filter, Cursor: r.Cursor, Last: r.Last, Fleet: r.Fleet, ShowFleet: r.ShowFleet, Compress: r.Compress, Delay: optional(r.Delay)}
	d.next = pull(d.client.Follow(d.newLoop(), o), func(item client.Item) object {
		if item.Event == nil {
			return object{"gap": item.Gap, "cursor": item.Cursor}
		}
		return object{"event": item.Event.Raw, "fleet": item.Fleet, "cursor": item.Cursor}
	})
}

func (d *driver) watch(r request) {
	d.next = pull(d.client.Watch(d.newLoop(), client.WatchOptions{Filter: r.Filter}), func(u client.Update) object {
		return object{"rows": slices.Collect(maps.Values(u.Rows)), "changed": u.Changed, "removed": u.Removed, "outdated": u.Outdated}
	})
}

// newLoop ends the last iterator, and returns the context of the next.
func (d *driver) newLoop() context.Context {
	d.leave()
	ctx, cancel := context.WithCancel(context.Background())
	d.leave = cancel
	return ctx
}

func pull[T any](all iter.Seq2[T, error], convert func(T) object) func() (object, error, bool) {
	next, _ := iter.Pull2(all) // stopping it would race with a waiting next
	return func() (object, error, bool) {
		v, err, more := next()
		return convert(v), err, more
	}
}

func (d *driver) take(count int) (any, error) {
	items := []object{}
	for next := d.next; len(items) < count; {
		item, err, more := next()
		if err != nil || !more {
			return items, err
		}
		items = append(items, item)
	}
	return items, nil
}
