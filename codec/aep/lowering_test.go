package aep

import (
	"bytes"
	"testing"
)

// deliveredUnder returns the text that a reader with a ceiling gets.
func deliveredUnder(e *Event, ceiling Ceiling) string {
	if to, rewrite := e.LevelUnder(ceiling); rewrite {
		return string(e.AppendLowered([]byte("head"), to)[len("head"):])
	}
	return string(e.Text())
}

// Covers R4800.
func TestAnEventWithoutCaptureLosesOnlyItsContent(t *testing.T) {
	const head = `{"aep":"0.1","id":"e","time":"2026-01-01T00:00:00Z","source":"aep://h/a","agent":"a","session":"s","seq":0,"type":"`
	f := func(typ, data string, hasContent bool) {
		t.Helper()
		with := func(members string) *Event {
			e, err := parseEvent([]byte(head + typ + `","data":` + data + members + "}"))
			if err != nil {
				t.Fatal(err)
			}
			var unpacked Event
			unpacked.SetPacked(string(e.AppendPacked(nil)))
			return &unpacked
		}
		bare, full, metadata := with(""), with(`,"capture":"full"`), with(`,"capt\u0075re":"metadata"`)
		for _, level := range []Level{LevelNone, LevelMetadata, LevelRedacted, LevelFull} {
			ceiling := CeilingAt(level)
			want := string(bare.Text())
			if level == LevelNone || (hasContent && level != LevelFull) {
				want = deliveredUnder(full, ceiling)
			}
			if got := deliveredUnder(bare, ceiling); got != want {
				t.Errorf("under %v:\n got %s\nwant %s", level, got, want)
			}
			if got := deliveredUnder(metadata, ceiling); level != LevelNone && got != string(metadata.Text()) {
				t.Errorf("under %v, the label metadata is not trusted: %s", level, got)
			}
		}
		if _, rewrite := bare.LevelUnder(NoCeiling); rewrite {
			t.Errorf("%s is rewritten without a ceiling", bare.Text())
		}
	}
	f("run.started", `{"trigger":"user","prompt":"secret"}`, true)
	f("run.started", `{"pr\u006fmpt":"secret"}`, true)
	f("run.started", `{ "trigger" : "user", "cost" : { "total" : 1 } }`, false)
	f("run.started", `{"trigger":"user","amount":1}`, true)
	f("run.failed", `{"error":{"type":"io","message":"secret"}}`, true)
	f("run.failed", `{"error":"secret"}`, true)
	f("run.failed", `{"error": { "type": "io" }}`, false)
	f("resource.retrieval.returned", `{"documents":["secret"]}`, true)
	f("resource.retrieval.returned", `{"documents":[{"id":"d"}]}`, false)
	f("attention.requested", `{"kind":"input","prompt":"secret"}`, true)
	f("attention.requested", `{"kind":"input","prompt":"a requests input"}`, false)
	f("attention.requested", `{"options":[{"id":"y","label":"secret"}]}`, true)
	f("attention.requested", `{"options":[{"id":"y","label":"y"},{"id":"n"}]}`, false)
	f("attention.answered", `{"answer":{"values":{"n":1,"why":"secret"}}}`, true)
	f("attention.answered", `{"answer":{"option":"y","values":{"n":1}}}`, false)
	f("message.user.submitted", `{"text":"secret"}`, true)
	f("message.user.submitted", `{ }`, false)
	f("tool.unregistered", `{"text":"secret"}`, true)
	f("x.acme.step.done", `{"text":"the vendor's own"}`, false)
	f("x.sluiceway.step.done", `{"text":"the vendor's own"}`, false)
	f(TypeReplied, `{"text":"secret"}`, true)
	f(TypeTitled, `{"title":"secret"}`, true)
	f("x.sluice.message.delta", `{"text":"secret","index":0}`, true)
	f(TypeUsage, `{"gen_ai.usage.input_tokens":5,"prompt":"secret"}`, true)
	f(TypeUsage, `{"gen_ai.usage.input_tokens":5,"cost":{"total":1,"currency":"EUR"}}`, false)
	f(TypeInstructionDelivered, `{"queued_ms":5,"via":"wake"}`, false)
	f(TypeInstructionDropped, `{"reason":"cancelled"}`, false)
}

// Covers R4800.
func TestLoweringVectorsHoldWithoutCapture(t *testing.T) {
	for _, v := range readDownlevelVectors(t) {
		full := v.event(t)
		bare, err := parseEvent(bytes.Replace(full.Text(), []byte(`"capture":"full",`), nil, 1))
		if err != nil || bare.hasCapture {
			t.Fatalf("cannot remove the label of %s: %v", full.Text(), err)
		}
		if got := bare.AppendLowered(nil, LevelMetadata); bytes.Contains(got, []byte("secret")) {
			t.Errorf("%s: leaks: %s", v.rule, got)
		}
	}
}
