package team

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"
)

const (
	// serviceName is the user and the group that the unit runs the relay as.
	serviceName = "sluice"
	// maxLinks is Linux's limit for one path (path_resolution(7)).
	maxLinks = 40

	mayRead, maySearch fs.FileMode = 4, 1
)

// hiddenDirs maps what the unit hides from the relay to the setting that does it.
var hiddenDirs = map[string]string{
	"/home": "ProtectHome", "/root": "ProtectHome", "/run/user": "ProtectHome",
	"/tmp": "PrivateTmp", "/var/tmp": "PrivateTmp",
}

// account holds the IDs that the relay runs with.
type account struct {
	user   int   // -1 if unknown
	groups []int // its own comes first
}

// serviceUser returns the relay's account, and whether its group exists.
func (m Machine) serviceUser() (a account, ok bool) {
	a.user = -1
	m.eachEntry("/etc/passwd", func(name string, id int, _ string) {
		if name == serviceName {
			a.user = id
		}
	})
	m.eachEntry("/etc/group", func(name string, id int, members string) {
		if name == serviceName {
			a.groups = slices.Insert(a.groups, 0, id)
			ok = true
		} else if slices.Contains(strings.Split(members, ","), serviceName) {
			a.groups = append(a.groups, id)
		}
	})
	return a, ok
}

// eachEntry visits the lines of a file like group(5). A missing file has none.
func (m Machine) eachEntry(file string, visit func(name string, id int, fourth string)) {
	text, _ := os.ReadFile(m.path(file))
	for line := range strings.Lines(string(text)) {
		fields := strings.Split(strings.TrimSpace(line)+":::", ":")
		if id, err := strconv.Atoi(fields[2]); err == nil {
			visit(fields[0], id, fields[3])
		}
	}
}

// may reports whether a file's owner, group and mode give the account a permission.
func (a account) may(info fs.FileInfo, permission fs.FileMode) bool {
	user, group, ok := owner(info)
	switch {
	case !ok:
		return true
	case user == a.user:
		permission <<= 6
	case slices.Contains(a.groups, group):
		permission <<= 3
	}
	return info.Mode()&permission != 0
}

// inherits reports whether a new file in a directory gets one of the account's groups.
func (a account) inherits(dir fs.FileInfo) bool {
	_, group, _ := owner(dir)
	return dir.Mode()&fs.ModeSetgid != 0 && slices.Contains(a.groups, group)
}

// reach follows a path as the sandboxed relay would, with symbolic links staying
// below the root. It returns the file at its end, and doubts that the relay can
// read that file or its successor.
func (m Machine) reach(name string) (target string, doubts []string, _ error) {
	relay, known := m.serviceUser()
	target = "/"
	rest, links := strings.Split(name, "/"), 0
	for len(rest) > 0 {
		next := path.Join(target, rest[0])
		rest = rest[1:]
		if next == target {
			continue
		}
		if setting, hidden := hiddenDirs[next]; hidden {
			return "", nil, fmt.Errorf("%s in sluice.service hides %s; keep the file elsewhere, such as in %s", setting, next, configDir)
		}
		info, err := os.Lstat(m.path(next))
		if err != nil {
			return "", nil, err
		}
		if info.Mode()&fs.ModeSymlink != 0 {
			links++
			if links > maxLinks {
				return "", nil, errors.New("too many levels of symbolic links")
			}
			to, err := os.Readlink(m.path(next))
			if err != nil {
				return "", nil, err
			}
			if path.IsAbs(to) {
				target = "/"
			}
			rest = append(strings.Split(to, "/"), rest...)
			continue
		}
		target = next
		if known && target != "/" {
			doubt, err := m.checkPermission(relay, target, info)
			if err != nil {
				return "", nil, err
			}
			if doubt != "" {
				doubts = append(doubts, doubt)
			}
		}
	}
	return target, doubts, nil
}

// checkPermission fails if the relay cannot enter a directory or read a file.
func (m Machine) checkPermission(relay account, name string, info fs.FileInfo) (doubt string, _ error) {
	permission := mayRead
	verb := "read"
	letter := "r"
	if info.IsDir() {
		permission = maySearch
		verb = "enter"
		letter = "x"
	}
	if !relay.may(info, permission) {
		// With an ACL, the group's bits are the most that any of its entries gives.
		if info.Mode()&(permission<<3) != 0 && hasACL(m.path(name)) {
			return fmt.Sprintf("the user sluice can %s %q only if its ACL says so, and a renewal must keep that ACL", verb, name), nil
		}
		return "", fmt.Errorf("the user sluice may not %s %q; to allow it, run: chgrp sluice %[4]q && chmod g+%[3]s %[4]q", verb, name, letter, m.path(name))
	}
	if info.IsDir() || info.Mode()&mayRead != 0 {
		return "", nil
	}
	dir, err := os.Stat(m.path(path.Dir(name)))
	if err != nil || relay.inherits(dir) {
		return "", err
	}
	return fmt.Sprintf("a renewal that replaces %q must keep its owner, group and mode, or the relay goes on serving the old certificate; "+
		"to give new files the group, run: chgrp sluice %[2]q && chmod g+s %[2]q", name, m.path(path.Dir(name))), nil
}
