//go:build linux

package adapter

import (
	"context"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/codec/aep"
)

// R2114, R2118
func TestDiffsAndTitlesLeaveOnlyAtTheirLevels(t *testing.T) {
	f := func(capture, attention string, wantTitle, wantDiff bool) {
		t.Helper()
		r := newRig(t).withRelay(testToken)
		if capture != "" {
			r.cfg.Capture, r.cfg.AttentionCapture = capture, attention
		}
		r.start()
		r.send(`{"type":"subscribe","id":"titles","filter":{"type":["` + aep.TypeTitled + `"]},"capture":"full"}`)
		r.expect("subscribed", "")
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		post := func(members string) {
			_, _ = r.HookFrom(ctx, r.origin, testTool, strings.NewReader(`{"session_id":"s1",`+members+`}`)) // the events tell
		}

		post(`"hook_event_name":"UserPromptSubmit","prompt":"Fix the cart"`)
		if wantTitle {
			r.expect(aep.TypeTitled, "Fix the cart")
		}
		go post(`"hook_event_name":"PermissionRequest","tool_name":"Edit","tool_input":{"file_path":"a","old_string":"x","new_string":"PRIVATE"}`)
		question := r.expect("attention.requested", "")
		if strings.Contains(question, "PRIVATE") != wantDiff || strings.Contains(question, `"withheld":true`) == wantDiff {
			t.Errorf("at %q and %q: %s", capture, attention, question)
		}
	}
	f("", "", false, false) // the defaults
	f("redacted", "metadata", true, false)
	f("redacted", "redacted", true, true)
}
