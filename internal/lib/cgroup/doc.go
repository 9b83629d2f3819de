// Package cgroup finds the control groups of the process, in version 1 or 2, and reads their
// CPU quota. It changes nothing. A file that cannot be read sets no limit, so there is none
// outside Linux.
//
// Thread rule: a [Tree] is a value. Its methods read files, so loops must not call them.
//
// Specification: cgroups(7), and the kernel's Documentation/admin-guide/cgroup-v2.rst and
// Documentation/scheduler/sched-bwc.rst.
package cgroup
