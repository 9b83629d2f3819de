//go:build !linux

package team

import "io/fs"

// The service runs only on Linux, so owners and ACLs elsewhere say nothing about it.

func owner(fs.FileInfo) (user, group int, ok bool) { return 0, 0, false }

func hasACL(string) bool { return false }
