package thinvolume

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/netns"
)

const insideVariable = "THINVOLUME_INSIDE"

// Volume is a mounted file system of 128 MiB.
type Volume struct {
	Dir string

	t          *testing.T
	pool, disk string
}

// Run calls test with an empty volume, or skips it.
func Run(t *testing.T, test func(*Volume)) {
	if os.Getenv(insideVariable) == "" {
		_, err := os.Stat("/dev/loop-control")
		if os.Getenv("SLUICE_SLOW") == "" || os.Getuid() != 0 || err != nil || netns.Check() != nil {
			t.Skip("needs SLUICE_SLOW=1, root, namespaces and loop devices")
		}
		netns.Rerun(t, append(os.Environ(), insideVariable+"=1"))
		return
	}
	v := &Volume{t: t}
	v.pool = v.mount("-t", "tmpfs", "-o", "size=130m", "pool")
	v.disk = filepath.Join(v.pool, "disk")
	v.run("truncate", "-s", "128M", v.disk)
	v.run("mkfs.ext4", "-q", "-b", "4096", "-N", "256", "-J", "size=8", "-E", "nodiscard,lazy_itable_init=0,lazy_journal_init=0", v.disk)
	v.run("fallocate", "-l", "128M", v.disk) // a failure in the journal would stop the file system
	v.Dir = v.mount("-o", "loop", v.disk)
	v.run("fstrim", v.Dir)
	test(v)
}

// Failing calls f while the disk fails all writes to blocks that were never used.
func (v *Volume) Failing(f func()) {
	filler := filepath.Join(v.pool, "filler")
	_ = exec.Command("dd", "if=/dev/zero", "of="+filler, "bs=1M").Run() // ends when the pool is full
	f()
	v.run("rm", filler)
}

// Evict has the kernel write a file, and drop it from its cache even if that fails, as it
// does when memory is short.
func (v *Volume) Evict(path string) {
	v.t.Helper()
	_ = exec.Command("sync", path).Run() // fails within Failing
	v.run("dd", "if="+path, "iflag=nocache", "count=0")
}

// AfterPowerCut returns a directory with what a power cut would leave of Dir now.
func (v *Volume) AfterPowerCut() string {
	disk := filepath.Join(v.t.TempDir(), "disk")
	v.run("cp", "--sparse=always", v.disk, disk)
	return v.mount("-o", "loop", disk)
}

func (v *Volume) mount(args ...string) string {
	dir := v.t.TempDir()
	v.run("mount", append(args, dir)...)
	v.t.Cleanup(func() { v.run("umount", "--lazy", dir) })
	return dir
}

func (v *Volume) run(program string, args ...string) {
	v.t.Helper()
	if out, err := exec.Command(program, args...).CombinedOutput(); err != nil {
		v.t.Fatalf("%s %q: %v: %s", program, args, err, out)
	}
}
