package memory

import "syscall"

// prSetTHPDisable is PR_SET_THP_DISABLE of prctl(2).
const prSetTHPDisable = 41

// AvoidHugePages turns transparent huge pages off for a process whose cgroup has a limit.
//
// When Go returns a part of a huge page, that part leaves the resident size, but the cgroup
// is charged for it until the kernel splits the page. A Meter cannot see such memory. On
// Linux 6.1 it took 56 of 256 MiB, and the process was killed without a shortage.
func AvoidHugePages() {
	if ContainerLimit() > 0 {
		_, _, _ = syscall.RawSyscall6(syscall.SYS_PRCTL, prSetTHPDisable, 1, 0, 0, 0, 0) // a sandbox may refuse
	}
}
