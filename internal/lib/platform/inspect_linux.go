package platform

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"
)

var bootID = sync.OnceValue(func() string {
	id, _ := os.ReadFile("/proc/sys/kernel/random/boot_id")
	return string(bytes.TrimSpace(id))
})

var processNamespace = sync.OnceValue(func() string {
	name, _ := os.Readlink("/proc/self/ns/pid")
	return name
})

// InspectProcess describes a process. A zombie counts as ErrNoProcess.
func InspectProcess(pid int) (Process, error) {
	text, err := os.ReadFile("/proc/" + strconv.Itoa(pid) + "/stat")
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ESRCH) {
		err = ErrNoProcess
	}
	if err != nil {
		return Process{}, err
	}
	// The fields follow the name, which may contain anything: see proc_pid_stat(5).
	const (
		state     = 0
		parent    = 1
		startTime = 19
	)
	fields := strings.Fields(string(text[bytes.LastIndexByte(text, ')')+1:]))
	if len(fields) <= startTime {
		return Process{}, fmt.Errorf("the status of process %d is incomplete", pid)
	}
	if fields[state] == "Z" || fields[state] == "X" {
		return Process{}, ErrNoProcess
	}
	ppid, err := strconv.Atoi(fields[parent])
	return Process{Parent: ppid, Start: bootID() + "/" + fields[startTime] + "@" + processNamespace()}, err
}

// ProcessArgs returns the command line of a process, or nil.
func ProcessArgs(pid int) []string {
	text, _ := os.ReadFile("/proc/" + strconv.Itoa(pid) + "/cmdline")
	return strings.FieldsFunc(string(text), func(r rune) bool { return r == 0 })
}

// Loopback names the boot and the network namespace of this process. Processes that
// share both can reach each other on loopback. Both are empty if either is unknown.
func Loopback() (boot, network string) {
	network, _ = os.Readlink("/proc/self/ns/net")
	if network == "" || bootID() == "" {
		return "", ""
	}
	return bootID(), network
}

// Uptime returns the time since the boot, sleep included, rounded up to a second.
// It is zero if that is unknown.
func Uptime() time.Duration {
	var info syscall.Sysinfo_t
	_ = syscall.Sysinfo(&info) // leaves zero
	return time.Duration(info.Uptime) * time.Second
}

// Device numbers the mounted file system of a path, or is zero. Within one boot,
// processes that get the same number see each other's locks there.
func Device(path string) uint64 {
	var stat syscall.Stat_t
	_ = syscall.Stat(path, &stat) // leaves zero
	return uint64(stat.Dev)
}

var localFileSystems = []string{"bcachefs", "btrfs", "ext2", "ext3", "ext4", "f2fs", "overlay", "tmpfs", "xfs", "zfs"}

// mountTable is replaced in tests. For its format, see proc_pid_mountinfo(5).
var mountTable = "/proc/self/mountinfo"

// LocalFileSystem returns the type of a directory's file system, if only one kernel at a time
// mounts that type. It is empty for any other, such as NFS, FUSE, virtiofs or 9p.
//
// It does not ask statfs(2), which on 9p reports the type of the server's file system.
func LocalFileSystem(dir string) string {
	prefix := mountID(dir) + " "
	mounts, _ := os.ReadFile(mountTable) // without it, nothing is local
	for line := range strings.Lines(string(mounts)) {
		_, rest, _ := strings.Cut(line, " - ")
		name, _, _ := strings.Cut(rest, " ")
		if strings.HasPrefix(line, prefix) && slices.Contains(localFileSystems, name) {
			return name
		}
	}
	return ""
}

// mountID returns the number of a directory's mount, or "": see proc_pid_fdinfo(5).
func mountID(dir string) string {
	f, err := os.Open(dir)
	if err != nil {
		return ""
	}
	defer func() { _ = f.Close() }()
	info, _ := os.ReadFile(fmt.Sprintf("/proc/self/fdinfo/%d", f.Fd()))
	_, rest, _ := strings.Cut(string(info), "mnt_id:")
	id, _, _ := strings.Cut(rest, "\n")
	return strings.TrimSpace(id)
}
