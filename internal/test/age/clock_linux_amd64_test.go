package age

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"sync/atomic"
	"syscall"
	"testing"
	"time"
	"unsafe"

	"github.com/sluice-relay/sluice/internal/testrig/fixture"
)

const day = 24 * time.Hour

// clock is the time of the relays that buildWithClock has made. Any goroutine.
type clock struct {
	file   string
	offset *atomic.Int64 // seconds ahead of the machine; in the file
}

func newClock(t *testing.T) *clock {
	file, err := os.Create(filepath.Join(t.TempDir(), "clock"))
	fixture.NoError(t, err)
	defer file.Close()
	fixture.NoError(t, file.Truncate(8))
	shared, err := syscall.Mmap(int(file.Fd()), 0, 8, syscall.PROT_READ|syscall.PROT_WRITE, syscall.MAP_SHARED)
	fixture.NoError(t, err)
	t.Cleanup(func() { _ = syscall.Munmap(shared) })
	return &clock{file: file.Name(), offset: (*atomic.Int64)(unsafe.Pointer(&shared[0]))}
}

func (c *clock) now() time.Time {
	return time.Now().Add(time.Duration(c.offset.Load()) * time.Second).UTC()
}

func (c *clock) today() time.Time { return c.now().Truncate(day) }

func (c *clock) advance(d time.Duration) { c.offset.Add(int64(d / time.Second)) }

// nextDay goes to one o'clock, so that a day's work never crosses midnight.
func (c *clock) nextDay() { c.advance(c.today().Add(day + time.Hour).Sub(c.now())) }

// buildWithClock builds the program with the files of testdata/clock. No other package
// is compiled again.
func buildWithClock(t *testing.T) (program string) {
	main, err := filepath.Abs("../../../cmd/sluice")
	fixture.NoError(t, err)
	added := map[string]string{}
	for _, name := range []string{"clock.go", "clock_amd64.s"} {
		source, err := filepath.Abs(filepath.Join("testdata", "clock", name))
		fixture.NoError(t, err)
		added[filepath.Join(main, "test_"+name)] = source
	}
	text, err := json.Marshal(map[string]any{"Replace": added})
	fixture.NoError(t, err)
	dir := t.TempDir()
	overlay := filepath.Join(dir, "overlay.json")
	fixture.NoError(t, os.WriteFile(overlay, text, 0o600))

	program = filepath.Join(dir, "sluice")
	build := exec.Command("go", "build", "-pgo=off", "-overlay", overlay, "-ldflags=-s -checklinkname=0", "-o", program, main)
	build.Env = append(build.Environ(), "CGO_ENABLED=0")
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("building the program: %v\n%s", err, out)
	}
	return program
}
