package guestload

import (
	"context"
	"debug/elf"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// InsideCommand is the command of sluicebench that the guest runs.
const InsideCommand = "guest-inside"

// initScript is the guest's first process. Both ends of all connections share one
// CPU's queue of packets, which at its default length drops them by the hundred
// thousand.
const initScript = `#!/busybox sh
/busybox mkdir /bin /proc /sys /tmp
/busybox --install -s /bin
export PATH=/bin
mkdir -p /dev
mount -t proc proc /proc
mount -t sysfs sys /sys
mount -t devtmpfs dev /dev
ip link set lo up
sysctl -w net.core.somaxconn=65535 net.core.netdev_max_backlog=2000000
sysctl fs.file-max fs.nr_open fs.epoll.max_user_watches net.ipv4.tcp_mem
/sluicebench %s
sleep 1
reboot -f
`

// writeImage writes the guest's file system into dir, and returns its path.
func (m Machine) writeImage(ctx context.Context, dir string, f Form) (string, error) {
	args := []string{InsideCommand, "--relay=/sluice", "--tls=" + strconv.FormatBool(f.TLS)}
	for _, size := range f.Sizes {
		args = append(args, "--size="+strconv.Itoa(size))
	}
	script := fmt.Appendf(nil, initScript, strings.Join(args, " "))
	if err := os.WriteFile(filepath.Join(dir, "init"), script, 0o755); err != nil {
		return "", err
	}
	names := "init\n"
	for name, path := range map[string]string{"busybox": m.Busybox, "sluice": m.Relay, "sluicebench": m.Self} {
		if err := copyProgram(filepath.Join(dir, name), path); err != nil {
			return "", err
		}
		names += name + "\n"
	}
	cpio := exec.CommandContext(ctx, filepath.Join(dir, "busybox"), "cpio", "-o", "-H", "newc", "-F", "image")
	cpio.Dir = dir
	cpio.Stdin = strings.NewReader(names)
	if output, err := cpio.CombinedOutput(); err != nil {
		return "", fmt.Errorf("busybox cpio: %w: %s", err, output)
	}
	return filepath.Join(dir, "image"), nil
}

// copyProgram copies a program that can run in the guest, which has no libraries.
func copyProgram(dst, src string) error {
	program, err := elf.Open(src)
	if err != nil {
		return fmt.Errorf("%s is not a program for Linux: %w", src, err)
	}
	defer program.Close()
	needsLibraries := slices.ContainsFunc(program.Progs, func(p *elf.Prog) bool { return p.Type == elf.PT_INTERP })
	if needsLibraries || program.Machine != elf.EM_X86_64 {
		return fmt.Errorf("%s is not statically linked for x86-64", src)
	}
	content, err := os.ReadFile(src)
	if err != nil {
		return err
	}
	return os.WriteFile(dst, content, 0o755)
}
