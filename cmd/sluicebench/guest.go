package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"time"

	"github.com/urfave/cli/v3"

	"github.com/sluice-relay/sluice/bench/guestload"
	"github.com/sluice-relay/sluice/bench/results"
	"github.com/sluice-relay/sluice/bench/runner"
)

const guestHelp = `Boots a Linux guest under QEMU's software emulation, where a process may open a million
sockets. A relay with a history, 20 fleets and 4 loops serves growing numbers of consumers
there, first with TLS and then without. The report has memory and instructions. It is
rewritten in guest.md in the --out directory after each size. The run fails if an event
is lost or a cost grows faster than linearly.

It needs Debian's qemu-system-x86, linux-image-cloud-amd64 and busybox-static. For the last
two, "apt-get download" and "dpkg -x" are enough, with --kernel and --busybox. The guest takes
1 GiB of memory, and up to 17 KiB for each consumer, or 100 KiB with TLS.

   sluicebench guest --tls 0 --plain 100000,500000,1000000`

const (
	debianKernels = "/boot/vmlinuz-*-cloud-amd64"
	flagTLS       = "tls"
)

func guestEntry() entry {
	return entry{
		name: "guest", usage: "measure a large node on real sockets, in an emulated guest", help: guestHelp,
		flags: []cli.Flag{
			&cli.IntSliceFlag{Name: flagTLS, Value: []int{10_000, 50_000}, Usage: "comma-separated `NUMBERS` of consumers with TLS; 0 for none"},
			&cli.IntSliceFlag{Name: "plain", Value: []int{100_000, 500_000}, Usage: "comma-separated `NUMBERS` of consumers without TLS; 0 for none"},
			&cli.StringFlag{Name: "qemu", Value: "qemu-system-x86_64", Usage: "`PATH` to the emulator"},
			&cli.StringFlag{Name: "kernel", DefaultText: debianKernels, Usage: "`PATH` to the guest's kernel"},
			&cli.StringFlag{Name: "busybox", Value: "busybox", Usage: "`PATH` to a statically linked busybox"},
		},
		benchmark: guestBenchmark,
	}
}

func guestBenchmark(cmd *cli.Command, o *runner.Options) (b runner.Benchmark, err error) {
	if len(o.Env) > 0 || o.ProfileDir != "" || o.Distance.String() != "" {
		return b, fmt.Errorf("%w: --env, --profile and the flags of distance do not reach into the guest", runner.ErrOptions)
	}
	var forms []guestload.Form
	for _, flag := range []string{flagTLS, "plain"} {
		f := guestload.Form{TLS: flag == flagTLS, Sizes: sizes(o, cmd.IntSlice(flag), guestload.Quick)}
		applyFlag(cmd, flag, cmd.IntSlice, &f.Sizes)
		if slices.Equal(f.Sizes, []int{0}) {
			f.Sizes = nil
		}
		if err := f.Check(); err != nil {
			return b, err
		}
		forms = append(forms, f)
	}
	machine, err := guestMachine(cmd)
	if err != nil {
		return b, err
	}
	began := time.Now()
	return machine.Benchmark(forms, func(own *results.Benchmark) error {
		run := results.Run{
			Format: results.Format, Suite: sizes(o, results.Full, results.Quick), Revision: o.Revision, Machine: results.Describe(),
			Started: began.UTC(), Took: time.Since(began).Round(time.Second), Benchmarks: []*results.Benchmark{own},
		}
		return run.Write(cmd.String(flagOut), own.Name, own.Name)
	}), nil
}

// guestMachine finds the files of the guest.
func guestMachine(cmd *cli.Command) (m guestload.Machine, err error) {
	m.Relay = cmd.String(flagRelay)
	m.QEMU, err = exec.LookPath(cmd.String("qemu"))
	if err != nil {
		return m, fmt.Errorf("install qemu-system-x86, or set --qemu: %w", err)
	}
	m.Busybox, err = exec.LookPath(cmd.String("busybox"))
	if err != nil {
		return m, fmt.Errorf("install busybox-static, or set --busybox: %w", err)
	}
	m.Kernel = cmd.String("kernel")
	if m.Kernel == "" {
		kernels, _ := filepath.Glob(debianKernels)
		if len(kernels) == 0 {
			return m, errors.New("install linux-image-cloud-amd64, or set --kernel: there is no " + debianKernels)
		}
		m.Kernel = kernels[0]
	}
	m.Self, err = os.Executable()
	return m, err
}

// guestInsideCommand is what the guest runs.
func (a *app) guestInsideCommand() *cli.Command {
	return &cli.Command{
		Name:   guestload.InsideCommand,
		Hidden: true,
		Flags:  []cli.Flag{&cli.StringFlag{Name: flagRelay, Value: "bin/sluice"}, &cli.BoolFlag{Name: flagTLS}, &cli.IntSliceFlag{Name: "size", Required: true}},
		Action: func(ctx context.Context, cmd *cli.Command) error {
			if err := guestload.Prepare(); err != nil {
				return err
			}
			form := guestload.Form{TLS: cmd.Bool(flagTLS), Sizes: cmd.IntSlice("size")}
			return guestload.Measure(ctx, cmd.String(flagRelay), form, a.stdout)
		},
	}
}
