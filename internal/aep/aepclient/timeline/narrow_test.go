package timeline

import (
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/client/render"
)

func TestNarrowTextKeepsTypeAndGist(t *testing.T) {
	const id = "01JX9YBSCCL00000000000GOLD"
	at, rest := time.Unix(0, 0), strings.Repeat(" and so on", 20)
	tl := Timeline{Start: at, End: at, Children: []*Node{{Kind: KindRun, Name: "r", Start: at, Children: []*Node{
		{Kind: KindEvent, Name: "x.claude-code.session.config_change", Start: at, Detail: "model changed" + rest},
		{Kind: KindAttention, Name: "permission", Status: StatusOpen, Start: at, ID: id, Detail: "May I push?" + rest},
		{Kind: KindTool, Name: "Write", Status: StatusFailed, Start: at, Outcome: "no space left" + rest, Detail: "out.log"},
	}}}}
	for _, width := range []int{40, 80} {
		text := string(tl.AppendText(nil, TextOptions{Options: render.Options{Width: width}}))
		for _, want := range []string{
			"x.claude-code.session.config_change", "model changed", "May I push?", id, "tool Write failed", "no space left", "out.log",
		} {
			if !strings.Contains(text, want) {
				t.Errorf("width %d: no %q in\n%s", width, want, text)
			}
		}
	}
}
