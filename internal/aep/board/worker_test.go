package board_test

import (
	"slices"
	"testing"
)

// Covers R2231.
func TestWorkerShowsEveryPushAndOpensOnlyTheBoard(t *testing.T) {
	t.Parallel()
	f := func(push string, want ...string) {
		t.Helper()
		var got []string
		runOnAssets(t, "worker.mjs", &got, push)
		if !slices.Equal(got, want) {
			t.Errorf("%s: got %q, want %q", push, got, want)
		}
	}
	const board = "https://relay.example/team/"
	f(`{"title":"Codex asks","fragment":"#session=a%26b&token=x&question=q&fleet=blue"}`, "Codex asks", board+"#session=a%26b&question=q&fleet=blue")
	f(`{"title":7,"fragment":"https://other.example/"}`, "Sluice has news", board)
	f(`not JSON`, "Sluice has news", board)
}
