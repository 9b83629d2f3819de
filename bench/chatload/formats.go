package chatload

import (
	"context"
	_ "embed"
	"errors"
	"fmt"
	"path/filepath"

	"github.com/sluice-relay/sluice/bench/load"
	"github.com/sluice-relay/sluice/bench/results"
	"github.com/sluice-relay/sluice/bench/runner"
	"github.com/sluice-relay/sluice/bench/server"
	"github.com/sluice-relay/sluice/internal/testrig/process"
)

//go:embed formats.mjs
var formatsProgram string

const (
	aiSDK     = "AI SDK"
	agUI      = "AG-UI"
	baseAISDK = "AI SDK, base"

	formatsNote = "One process of Node writes %d replies at once, after as many to warm up. Each passes through the format's own library, " +
		"and has one reader in the same process. With the AI SDK that reader would be in the browser; with AG-UI it is in the server. " +
		"Neither the page's rendering nor its HTTP to the server is counted."
)

var (
	replyCPU      = results.Measure{Name: "CPU per reply", Unit: results.Nanos}
	replyNodeCPU  = results.Measure{Name: "in Node", Unit: results.Nanos}
	replyRelayCPU = results.Measure{Name: "in the relay", Unit: results.Nanos}
)

// addFormats adds a load for each format of the JavaScript client.
func (o Options) addFormats(b *runner.Benchmark, relay server.Spec) {
	add := func(name, format, tree string) {
		play := func(ctx context.Context, t *runner.Trial) error { return o.formatRound(ctx, t, name, format, tree) }
		b.Loads = append(b.Loads, runner.Load{Name: name, Servers: []server.Spec{relay}, Open: runner.EachRound(play)})
	}
	aim := func(of, against string, bound float64) {
		b.Goals = append(b.Goals, results.Goal{
			Title: of + " against " + against, Measure: replyCPU, Limit: results.AtMost, Bound: bound,
			Of: results.Key{Load: of, Server: relay.Name}, Against: []results.Key{{Load: against, Server: relay.Name}},
		})
	}
	add(aiSDK, "ai-sdk", ".")
	add(agUI, "ag-ui", ".")
	aim(agUI, aiSDK, 1.2)
	if o.BaseTree != "" {
		add(baseAISDK, "ai-sdk", o.BaseTree)
		aim(aiSDK, baseAISDK, 1)
	}
	b.Tables = append(b.Tables, results.Table{
		Title: "A reply in JavaScript", Note: fmt.Sprintf(formatsNote, o.NodeReplies),
		Measures: []results.Measure{replyCPU, replyNodeCPU, replyRelayCPU},
	})
}

// formatRound measures the client of a checkout in a new process of Node.
func (o Options) formatRound(ctx context.Context, t *runner.Trial, name, format, tree string) error {
	ctx, cancel := context.WithTimeout(ctx, roundTimeout)
	defer cancel()
	tree, err := filepath.Abs(tree)
	if err != nil {
		return err
	}
	cmd := process.Command("node", []string{"--input-type=module", "--eval", formatsProgram},
		"BENCH_FORMAT="+format, "BENCH_TREE="+tree, "SLUICE_URL=http://"+t.Server.Addr, "AEP_TOKEN="+relayToken)
	cmd.Dir = o.Packages // where an evaluated program's imports are found
	input, err := cmd.StdinPipe()
	if err != nil {
		return err
	}
	node, err := process.Start(cmd)
	if err != nil {
		return err
	}
	defer node.Kill()
	context.AfterFunc(ctx, node.Kill)
	stream := func() error {
		_, unsent := fmt.Fprintln(input, o.NodeReplies, o.Tokens, tokensPerSecond)
		if line, unread := node.ReadLine(); line != "done" {
			return errors.Join(fmt.Errorf("the replies failed: %s", node.Tail()), unsent, unread)
		}
		return nil
	}
	if err := stream(); err != nil {
		return err
	}

	before, unreadBefore := load.CPUTime(node.PID())
	inRelay, err := t.Server.CPUDuring(stream)
	after, unreadAfter := load.CPUTime(node.PID())
	if err := errors.Join(err, unreadBefore, unreadAfter); err != nil {
		return err
	}
	inNode := after - before
	replies := float64(o.NodeReplies)
	t.Record(name, replyCPU.Of(float64(inNode+inRelay)/replies), replyNodeCPU.Of(float64(inNode)/replies), replyRelayCPU.Of(float64(inRelay)/replies))
	return nil
}
