package otlp

import (
	"encoding/binary"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"

	tracepb "go.opentelemetry.io/proto/otlp/trace/v1"
)

// receiver stores events as a relay does: once for each session and id.
type receiver struct {
	t      *testing.T
	memory Memory
	held   map[[2]string]bool
	events []Event
}

func newReceiver(t *testing.T) *receiver { return &receiver{t: t, held: map[[2]string]bool{}} }

// attempt maps an export and stores nothing.
func (r *receiver) attempt(encoding Encoding, body []byte) (*Batch, Result) {
	r.t.Helper()
	b, err := Decode(Traces, encoding, body, func() {})
	if err != nil {
		r.t.Fatal(err)
	}
	return b, b.Map(&r.memory, func() {})
}

func (r *receiver) store(encoding Encoding, body []byte) Result {
	r.t.Helper()
	b, result := r.attempt(encoding, body)
	for _, e := range result.Events {
		if key := [2]string{e.Session, e.ID}; !r.held[key] {
			r.held[key] = true
			r.events = append(r.events, e)
		}
	}
	b.Remember()
	return result
}

func (r *receiver) storeSpans(spans ...*tracepb.Span) Result {
	r.t.Helper()
	return r.store(Protobuf, marshal(r.t, traces(nil, spans...)))
}

// tally is what must not depend on the batches.
type tally struct {
	input, output, nanoDollars int64
	runs, calls                int
}

// tally adds up the events as R1106 does, and checks that no run ends twice.
func (r *receiver) tally() (sum tally) {
	r.t.Helper()
	runs, ended := map[[2]string]*[2][3]int64{}, map[string]bool{}
	for _, e := range r.events {
		data := decode[struct {
			Input  int64 `json:"gen_ai.usage.input_tokens"`
			Output int64 `json:"gen_ai.usage.output_tokens"`
			Cost   struct{ Total float64 }
		}](r.t, e.Data)
		key, side := [2]string{e.Session, e.Run}, 0
		switch e.Type {
		case runFinished, runFailed:
			if ended[e.Run] {
				r.t.Errorf("run %s ends twice", e.Run)
			}
			ended[e.Run], side = true, 1
			sum.runs++
		case toolCompleted, toolFailed:
			sum.calls++
		}
		if runs[key] == nil {
			runs[key] = new([2][3]int64)
		}
		for i, n := range [...]int64{data.Input, data.Output, int64(math.Round(data.Cost.Total * 1e9))} {
			runs[key][side][i] += n
		}
	}
	for _, run := range runs {
		sum.input += max(run[0][0], run[1][0])
		sum.output += max(run[0][1], run[1][1])
		sum.nanoDollars += max(run[0][2], run[1][2])
	}
	return sum
}

// openSessions returns the sessions without an end after their last event.
func (r *receiver) openSessions() (open []string) {
	for _, e := range r.events {
		open = slices.DeleteFunc(open, func(name string) bool { return name == e.Session })
		if e.Type != sessionEnded {
			open = append(open, e.Session)
		}
	}
	return open
}

// deliver cuts count spans at random places. It repeats earlier spans, alone or
// with new ones, and lets attempts fail. body encodes the spans in a range.
func (r *receiver) deliver(random *rand.Rand, count int, encoding Encoding, body func(from, to int) []byte) {
	r.t.Helper()
	longest := 1 + random.IntN(count)
	for sent := 0; sent < count; {
		from, to := sent, min(sent+1+random.IntN(longest), count)
		if random.IntN(3) == 0 {
			from = random.IntN(sent + 1)
			to = from + 1 + random.IntN(to-from)
		}
		export := body(from, to)
		_, failed := r.attempt(encoding, export)
		if random.IntN(4) == 0 {
			continue // it comes again, cut elsewhere
		}
		if retry := r.store(encoding, export); !reflect.DeepEqual(retry, failed) {
			r.t.Errorf("spans %d to %d: the retry differs from the failed attempt", from, to)
		}
		sent = max(sent, to)
	}
}

// Covers R2330, R2331 and R2332.
func TestRealExportsCutAndRepeated(t *testing.T) {
	for name, want := range map[string]tally{
		"adk":       {input: 12000, output: 120, runs: 10, calls: 6},
		"langchain": {input: 3000, output: 30, runs: 1, calls: 2},
		"vercel":    {input: 7000, output: 70, runs: 3, calls: 4},
	} {
		text, err := os.ReadFile("testdata/" + name + ".ndjson")
		if err != nil {
			t.Fatal(err)
		}
		spans := strings.Split(strings.TrimSpace(string(text)), "\n")
		body := func(from, to int) []byte {
			return []byte(`{"resourceSpans":[{"scopeSpans":[{"spans":[` + strings.Join(spans[from:to], ",") + `]}]}]}`)
		}
		check := func(how string, r *receiver) {
			t.Helper()
			if got, open := r.tally(), r.openSessions(); got != want || len(open) != 1 || t.Failed() {
				t.Fatalf("%s, %s: got %+v in the open sessions %q, want %+v in one", name, how, got, open, want)
			}
		}
		for cut := range spans {
			r := newReceiver(t)
			for range 2 {
				checkEvents(t, r.store(JSON, body(0, cut)))
				checkEvents(t, r.store(JSON, body(cut, len(spans))))
			}
			check(fmt.Sprint("cut at ", cut), r)
		}
		for seed := range uint64(100) {
			r := newReceiver(t)
			r.deliver(rand.New(rand.NewPCG(seed, 0)), len(spans), JSON, body)
			check(fmt.Sprint("seed ", seed), r)
		}
	}
}

// The trees have what the recordings lack: cost, totals that disagree with their
// requests, children that outlast their parents, and several scopes.
// Covers R2330 and R2331.
func TestAnyTreeCutAndRepeated(t *testing.T) {
	for seed := range uint64(1000) {
		random := rand.New(rand.NewPCG(seed, 1))
		count := 2 + random.IntN(10)
		ends := random.Perm(count)
		spans, scopes := make([]*tracepb.Span, count), make([]int, count)
		for i := range count {
			members := kv{}
			if random.IntN(4) > 0 {
				members = kv{keyInput: random.IntN(100), keyOutput: random.IntN(10), "operation.cost": float64(random.IntN(100)) / 100}
			}
			if random.IntN(5) == 0 {
				members["session.id"] = "talk"
			}
			end := count - 1 - i
			if seed%2 == 0 {
				end = ends[i]
			}
			operation := [...]string{"invoke_agent", "invoke_agent", "execute_tool", "chat", "chat", ""}[random.IntN(6)]
			spans[end] = spanRecord(byte(i+1), byte(min(i, 1)+random.IntN(max(i, 1))), operation, float64(i), float64(100+10*end), members)
			scopes[end] = random.IntN(2)
		}
		body := func(from, to int) (export []byte) {
			var grouped [2][]*tracepb.Span
			for i := from; i < to; i++ {
				grouped[scopes[i]] = append(grouped[scopes[i]], spans[i])
			}
			for _, group := range grouped {
				export = append(export, marshal(t, traces(nil, group...))...)
			}
			return export
		}
		whole, cut := newReceiver(t), newReceiver(t)
		whole.store(Protobuf, body(0, count))
		cut.deliver(random, count, Protobuf, body)
		if got, want := cut.tally(), whole.tally(); got != want || t.Failed() {
			t.Fatalf("seed %d: got %+v, in one export %+v", seed, got, want)
		}
	}
}

// Covers R1211.
func TestAcrossExports(t *testing.T) {
	f := func(want int64, spans ...*tracepb.Span) {
		t.Helper()
		r := newReceiver(t)
		for _, s := range spans {
			r.storeSpans(s)
		}
		if got := r.tally().input; got != want {
			t.Errorf("got %d tokens, want %d", got, want)
		}
	}
	span := func(id, parent byte, operation string, end float64, tokens int) *tracepb.Span {
		return spanRecord(id, parent, operation, 0, end, kv{keyInput: tokens})
	}
	const agent = "invoke_agent"
	f(10, span(3, 2, "chat", 10, 10), span(2, 1, "", 20, 0), span(1, 0, agent, 30, 500)) // the total of a conversation
	f(10, span(2, 1, "chat", 10, 10), span(1, 0, "chat", 20, 10))
	f(30, span(2, 1, agent, 10, 10), span(1, 0, agent, 20, 30))
	f(40, span(2, 1, "chat", 10, 10), span(3, 1, agent, 20, 30))
	f(40, span(3, 1, agent, 10, 30), span(2, 1, "chat", 20, 10))
	f(35, span(1, 0, agent, 10, 30), span(2, 1, "chat", 20, 10), span(3, 1, "chat", 30, 25))
}

// Covers R1210 and R1211.
func TestAgentsInTurn(t *testing.T) {
	r := newReceiver(t)
	r.storeSpans(spanRecord(3, 2, "chat", 0, 1, someTokens))
	r.storeSpans(spanRecord(2, 1, "invoke_agent", 0, 2, nil))
	r.storeSpans(spanRecord(5, 4, "chat", 3, 4, someTokens))
	r.storeSpans(spanRecord(4, 1, "invoke_agent", 3, 5, nil))
	wantEvents(t, Result{Events: r.events}, typeAndRun,
		"usage trace", "run.started trace", "run.finished trace", "usage trace-2", "run.started trace-2", "run.finished trace-2")
	wantEvents(t, r.storeSpans(spanRecord(6, 1, "invoke_agent", 6, 7, kv{keyModel: "m", keyInput: 3})), typeAndData,
		"run.started {}", "run.finished {duration_ms:1,model:m,input_tokens:3}")
}

// Covers R2333.
func TestMemoryIsBounded(t *testing.T) {
	r := newReceiver(t)
	flood := func(operation string, from, to int) {
		var spans []*tracepb.Span
		for i := from; i < to; i++ {
			s := spanRecord(1, 2, operation, 0, 1, someTokens)
			binary.BigEndian.PutUint64(s.TraceId, uint64(i))
			spans = append(spans, s)
		}
		b, _ := r.attempt(Protobuf, marshal(t, traces(nil, spans...)))
		b.Remember()
	}
	r.storeSpans(spanRecord(2, 1, "chat", 0, 1, someTokens))
	flood("", 0, 2*rememberedOthers+1)
	r.storeSpans(spanRecord(1, 0, "invoke_agent", 0, 2, allTokens))
	if got := r.tally().input; got != 10 {
		t.Errorf("after many spans of no interest: %d tokens", got)
	}
	flood("chat", 0, rememberedSpans)
	flood("chat", rememberedSpans, 2*rememberedSpans)
	f := func(name string, young, old, least int) {
		if n := young + old; n < least || n > 2*least {
			t.Errorf("%d %s are remembered", n, name)
		}
	}
	m := &r.memory
	f("spans of interest", len(m.mapped.young.values), len(m.mapped.old.values), rememberedSpans)
	f("other spans", len(m.others.young.values), len(m.others.old.values), rememberedOthers)
	f("parents", len(m.awaited.young.values), len(m.awaited.old.values), rememberedOthers)
	f("traces", len(m.traces.young.values), len(m.traces.old.values), rememberedOthers)
}
