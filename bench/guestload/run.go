package guestload

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strconv"
	"strings"

	"github.com/sluice-relay/sluice/bench/runner"
)

// Machine names the files that make a guest.
type Machine struct {
	QEMU, Kernel, Busybox string
	Relay, Self           string // sluice and sluicebench

	// image replaces writeImage in tests, which have no static programs.
	image func(ctx context.Context, dir string, f Form) (string, error)
}

// kernelOptions turn off what only costs time under emulation. The guest has no
// device through which it could reach or be reached by anything.
var kernelOptions = []string{
	"console=ttyS0", "loglevel=5", "panic=-1",
	"mitigations=off", "init_on_alloc=0", "hardened_usercopy=off", "randomize_kstack_offset=off",
	"lsm=capability", "audit=0", "cgroup_disable=memory", "nowatchdog",
	// The emulator's counter ticks once for each instruction.
	fmt.Sprint("tsc_early_khz=", instructionsPerNanosecond*1_000_000),
	fmt.Sprint("lpj=", instructionsPerNanosecond*4_000_000),
	"tsc=reliable", "no_timer_check",
}

// boot runs one guest to its end.
func (m Machine) boot(ctx context.Context, t *runner.Trial, f Form, take func(step) error) error {
	dir, err := os.MkdirTemp("", "sluicebench")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	if m.image == nil {
		m.image = m.writeImage
	}
	image, err := m.image(ctx, dir, f)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	qemu := exec.CommandContext(ctx, m.QEMU,
		"-accel", "tcg", "-icount", "shift=0,sleep=off", "-cpu", "Westmere", "-smp", "1", "-m", strconv.Itoa(f.memoryMiB()),
		"-nic", "none", "-display", "none", "-vga", "none", "-monitor", "none", "-serial", "stdio", "-no-reboot",
		"-kernel", m.Kernel, "-initrd", image, "-append", strings.Join(kernelOptions, " "))
	qemu.Stderr = os.Stderr
	console, err := qemu.StdoutPipe()
	if err != nil {
		return err
	}
	if err := qemu.Start(); err != nil {
		return err
	}
	t.Logf("%s: booting with %d MiB", f.name(), f.memoryMiB())
	err = readConsole(console, t.Logf, take)
	cancel()
	_ = qemu.Wait() // the console has the verdict
	return err
}

// readConsole passes on each step, until the guest says that it has passed.
func readConsole(console io.Reader, logf func(string, ...any), take func(step) error) error {
	lines := bufio.NewScanner(console)
	for lines.Scan() {
		line := lines.Text()
		logf("%s", line)
		if line == passedLine {
			return nil
		}
		text, isStep := strings.CutPrefix(line, stepPrefix)
		if !isStep {
			continue
		}
		var s step
		if err := json.Unmarshal([]byte(text), &s); err != nil {
			return fmt.Errorf("the guest's result: %w", err)
		}
		if err := take(s); err != nil {
			return err
		}
	}
	return errors.Join(errors.New("the guest ended early; the report has the sizes that it finished"), lines.Err())
}
