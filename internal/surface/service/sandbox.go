package service

import (
	"cmp"
	"errors"
	"fmt"
	"os/user"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/sluice-relay/sluice/internal/lib/platform"
)

// User returns the name and IDs of the user that the service runs as.
func (s *Settings) User() (name string, id platform.Identity, err error) {
	name = cmp.Or(s.unit.last("User"), "root")
	u, err := user.Lookup(name)
	if err != nil {
		u, err = user.LookupId(name)
	}
	if err != nil {
		return name, id, fmt.Errorf("there is no user %q in /etc/passwd", name)
	}
	groups, _ := u.GroupIds() // on failure, the primary group remains
	groups = slices.Concat([]string{cmp.Or(s.unit.last("Group"), u.Gid)}, groups, s.unit.words("SupplementaryGroups"))
	for _, group := range groups {
		if g, err := user.LookupGroup(group); err == nil {
			group = g.Gid
		}
		gid, err := strconv.Atoi(group)
		if err != nil {
			return name, id, fmt.Errorf("there is no group %q in /etc/group", group)
		}
		id.Groups = append(id.Groups, gid)
	}
	id.User, err = strconv.Atoi(u.Uid)
	return name, id, err
}

// Privileged reports whether the service may bind ports below 1024 itself.
func (s *Settings) Privileged() bool {
	return s.unit.last("User") == "" || s.unit.last("AmbientCapabilities") != ""
}

// StateDir returns the StateDirectory that dir is in, or "". At each start, systemd
// creates it, and gives it with its contents to the user if it has another owner.
func (s *Settings) StateDir(dir string) string {
	for _, name := range s.unit.words("StateDirectory") {
		if state := path.Join("/var/lib", name); below(dir, state) {
			return state
		}
	}
	return ""
}

// Visible returns an error if the unit's sandbox hides a file.
func (s *Settings) Visible(file string) error {
	real, _ := filepath.EvalSymlinks(file) // a missing file has only its name
	for _, name := range []string{file, real} {
		switch {
		case s.listed(name, "BindPaths", "BindReadOnlyPaths"):
		case below(name, "/home", "/root", "/run/user") && (s.unit.on("ProtectHome") || s.unit.last("ProtectHome") == "tmpfs"):
			return fmt.Errorf("the unit's ProtectHome hides %q from the relay", name)
		case below(name, "/tmp", "/var/tmp") && s.unit.on("PrivateTmp"):
			return fmt.Errorf("the unit's PrivateTmp hides %q from the relay", name)
		}
	}
	return nil
}

// Writable returns an error if the unit's sandbox keeps the relay from storing in dir.
func (s *Settings) Writable(dir string) error {
	real, _ := filepath.EvalSymlinks(dir)
	allowed := func(dir string) bool {
		return s.StateDir(dir) != "" || s.listed(dir, "ReadWritePaths", "BindPaths") ||
			slices.ContainsFunc(s.unit.words("RuntimeDirectory"), func(name string) bool { return below(dir, path.Join("/run", name)) })
	}
	switch {
	case s.unit.on("PrivateTmp") && below(dir, "/tmp", "/var/tmp"): // it gets one of its own
		return nil
	case s.unit.last("ProtectSystem") == "strict" && !allowed(dir) && !allowed(real):
		return errors.New("the unit's ProtectSystem makes " + strconv.Quote(dir) + " read-only: add it to ReadWritePaths with systemctl edit sluice")
	}
	return s.Visible(dir)
}

// listed reports whether a file is below one of the paths of the keys.
func (s *Settings) listed(file string, keys ...string) bool {
	for _, key := range keys {
		for _, word := range s.unit.words(key) {
			if below(file, strings.Split(strings.TrimLeft(word, "-+"), ":")...) {
				return true
			}
		}
	}
	return false
}

// below reports whether a file is one of dirs, or in one.
func below(file string, dirs ...string) bool {
	return slices.ContainsFunc(dirs, func(dir string) bool {
		return path.IsAbs(dir) && strings.HasPrefix(path.Clean(file)+"/", strings.TrimSuffix(path.Clean(dir), "/")+"/")
	})
}
