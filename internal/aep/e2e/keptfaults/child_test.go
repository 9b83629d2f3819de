package keptfaults

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/process"
)

// asChild is the variable that makes this test binary a worker.
const asChild = "KEPTFAULTS_CHILD"

// child is a worker in a process of its own. It starts early, because a start takes
// longer than the moves that it races.
type child struct {
	*process.Process
	input io.Writer
}

// job is what a child reads from its input.
type job struct {
	Addrs []string
	Body  json.RawMessage
}

// startChild returns a child that waits for its job. If it cannot, the test fails but goes on.
func startChild(tb testing.TB) *child {
	cmd := process.Command(os.Args[0], nil, asChild+"=1")
	input, err := cmd.StdinPipe()
	if err != nil {
		tb.Error(err)
		return nil
	}
	p, err := process.Start(cmd)
	if err != nil {
		tb.Error(err)
		return nil
	}
	tb.Cleanup(p.Kill)
	if _, err := p.ReadLine(); err != nil {
		tb.Errorf("a worker does not start: %v\n%s", err, p.Tail())
		return nil
	}
	return &child{p, input}
}

// askUntilKilled has the child make a call, and sends it SIGKILL when ctx ends.
// It returns the reply that the child had got by then, or else io.EOF.
func (c *child) askUntilKilled(ctx context.Context, call call, nodes []*node) (reply, error) {
	j := job{Body: call.body()}
	for _, n := range nodes {
		j.Addrs = append(j.Addrs, n.addr)
	}
	if err := json.NewEncoder(c.input).Encode(j); err != nil {
		return reply{}, err
	}
	<-ctx.Done()
	c.Kill()
	if code := c.ExitCode(); code >= 0 {
		return reply{}, fmt.Errorf("a worker exits with %d before it is killed:\n%s", code, c.Tail())
	}
	line, err := c.ReadLine()
	return parseReply([]byte(line), err)
}

// runChild is the child's program. It prints the first reply other than "open", and
// then waits for its kill. It also ends with its input, so it cannot outlive the test.
func runChild() error {
	fmt.Println("ready")
	var j job
	if err := json.NewDecoder(os.Stdin).Decode(&j); err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	go func() {
		_, _ = io.Copy(io.Discard, os.Stdin) // an error ends the input too
		cancel()
	}()
	w := &world{http: http.DefaultClient}
	for _, addr := range j.Addrs {
		w.nodes = append(w.nodes, &node{world: w, addr: addr})
	}
	for {
		r, err := parseReply(retry(ctx, w.anyNode, tokenOf("worker"), "POST", "/questions", j.Body))
		if err != nil {
			return err
		}
		if r.State != "open" {
			err := json.NewEncoder(os.Stdout).Encode(r)
			<-ctx.Done()
			return err
		}
	}
}
