package cmdline

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/urfave/cli/v3"
)

func TestFlagsWithUnits(t *testing.T) {
	for args, want := range map[string]string{
		"":                      "1s 5",
		"--age 10m --size 1GiB": "10m0s 1073741824",
		"--age 7d --size 0x100": "168h0m0s 256",
		"--age 0 --size 4096":   "0s 4096",
		"--age 10":              `invalid value "10" for flag -age`,
		"--size big":            "not a size",
	} {
		var got string
		cmd := &cli.Command{
			OnUsageError: OnUsageError,
			Flags:        []cli.Flag{&DurationFlag{Name: "age", Value: time.Second}, &SizeFlag{Name: "size", Value: 5}},
			Action: func(_ context.Context, cmd *cli.Command) error {
				got = fmt.Sprint(cmd.Duration("age"), cmd.Int("size"))
				return nil
			},
		}
		if err := cmd.Run(t.Context(), strings.Fields("x "+args)); err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, want) {
			t.Errorf("%q: got %q, want %q", args, got, want)
		}
	}
}
