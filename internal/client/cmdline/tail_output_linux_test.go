package cmdline

import (
	"fmt"
	"os"
	"testing"

	"github.com/urfave/cli/v3"
)

// As in "tail --no-follow --state FILE | loader" if the loader starts slowly. Covers R2436.
func TestAReaderThatHasNotBegunHoldsAllSavesButTheLast(t *testing.T) {
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _, _ = r.Close(), w.Close() }()
	out := NewTailOutput[string, fmt.Stringer](&Env{Stdout: w}, &cli.Command{}, true)
	out.Format = func(dst []byte, event string) []byte { return append(dst, event...) }
	check := func(step string, err error, held bool) {
		t.Helper()
		if err != nil || out.HoldSave(false) != held || out.HoldSave(true) {
			t.Errorf("%s: error %v, held %t, the last held %t", step, err, out.HoldSave(false), out.HoldSave(true))
		}
	}
	check("buffered", out.Event("one"), false)
	check("written", out.Flush(), true)
	check("more buffered", out.Event("two"), true)
	_, err = r.Read(make([]byte, 1))
	check("partly read", err, false)
}
