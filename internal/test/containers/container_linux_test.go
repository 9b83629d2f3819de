package containers

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/fixture"
	"github.com/sluice-relay/sluice/internal/testrig/manual"
	"github.com/sluice-relay/sluice/internal/testrig/process"
)

// image is what the Dockerfile's last stage sets.
type image struct {
	program, user, variable string
}

func readImage(t *testing.T) image {
	_, stage, _ := strings.Cut(manual.Page(t, "deploy/Dockerfile"), "\nFROM scratch")
	var entrypoint []string
	fixture.NoError(t, json.Unmarshal([]byte(fixture.Submatch(t, `\nENTRYPOINT (.*)`, stage)), &entrypoint))
	return image{
		program:  entrypoint[0],
		user:     fixture.Submatch(t, `\nUSER (.*)`, stage),
		variable: fixture.Submatch(t, `\nENV (.*)`, stage),
	}
}

// description is what a pod or a Compose service says of its container.
type description struct {
	name     string   // unique on the host
	command  []string // one of the machine's programs, which stands in for another image; or nil
	args     []string
	env      []string // NAME=value; the later one wins
	user     string   // UID:GID, or empty for the image's
	group    string   // a further group, or empty
	readOnly bool     // of the root
	mounts   []mount
}

type mount struct {
	source, target string
	readOnly       bool
}

// container is a started program.
type container struct {
	*process.Process
	address string
	enter   []string // runs its arguments in the container
}

// start runs the program in a root and a network of its own.
func (h *host) start(d description) (*container, error) {
	root := filepath.Join(h.dir, "roots", d.name)
	if err := h.makeRoot(root, d); err != nil {
		return nil, err
	}
	address, err := h.newNetwork(d.name)
	if err != nil {
		return nil, err
	}
	chroot, err := exec.LookPath("chroot")
	if err != nil {
		return nil, err
	}
	// Each of these programs replaces itself with the next, so signals reach the last.
	enter := slices.Concat(
		[]string{"nsenter", "--net=/run/netns/" + d.name, "env", "-i", "HOME=/", h.image.variable},
		d.env,
		[]string{chroot, "--userspec=" + cmp.Or(d.user, h.image.user), "--groups=" + d.group, root},
	)
	program := d.command
	if program == nil {
		program = []string{h.image.program}
	}
	command := slices.Concat(enter, program, d.args)
	p, err := process.Start(exec.Command(command[0], command[1:]...))
	if err != nil {
		return nil, err
	}
	return &container{Process: p, address: address, enter: enter}, nil
}

// makeRoot mounts the program and the volumes. Like the image, the root has no
// shell and no /tmp.
func (h *host) makeRoot(root string, d description) error {
	hosts := "127.0.0.1 localhost\n"
	for name, address := range h.names {
		hosts += address + " " + name + "\n"
	}
	err := errors.Join(
		os.MkdirAll(root+"/etc", 0o755),
		os.WriteFile(root+"/etc/hosts", []byte(hosts), 0o644),
		bind(root, root),
	)
	if err != nil {
		return err
	}
	mounts := []mount{
		{source: os.Getenv(programVariable), target: h.image.program, readOnly: true},
		{source: "/proc", target: "/proc"},
		{source: "/dev/null", target: "/dev/null"},
		{source: "/dev/urandom", target: "/dev/urandom"},
	}
	if d.command != nil {
		mounts = append(mounts, machinePrograms()...)
	}
	for _, m := range append(mounts, d.mounts...) {
		err := bind(m.source, root+m.target)
		if err == nil && m.readOnly {
			err = protect(root + m.target)
		}
		if err != nil {
			return fmt.Errorf("mounting %s: %w", m.target, err)
		}
	}
	if d.readOnly {
		return protect(root)
	}
	return nil
}

// machinePrograms returns the mounts that the machine's own programs need.
func machinePrograms() (mounts []mount) {
	for _, dir := range []string{"/bin", "/lib", "/lib64", "/usr"} {
		if _, err := os.Stat(dir); err == nil {
			mounts = append(mounts, mount{source: dir, target: dir, readOnly: true})
		}
	}
	return mounts
}

// bind mounts a file or a directory at target, which it makes first.
func bind(source, target string) error {
	info, err := os.Stat(source)
	if err != nil {
		return err
	}
	if info.IsDir() {
		err = os.MkdirAll(target, 0o755)
	} else {
		err = errors.Join(os.MkdirAll(filepath.Dir(target), 0o755), os.WriteFile(target, nil, 0o644))
	}
	return errors.Join(err, syscall.Mount(source, target, "", syscall.MS_BIND, ""))
}

// protect makes a mount read-only.
func protect(target string) error {
	return syscall.Mount("", target, "", syscall.MS_BIND|syscall.MS_REMOUNT|syscall.MS_RDONLY, "")
}

// script returns a shell script that runs its arguments in the container.
func (c *container) script() string {
	text := "#!/bin/sh\nexec"
	for _, word := range c.enter {
		text += " '" + strings.ReplaceAll(word, "'", `'\''`) + "'"
	}
	return text + ` "$@"` + "\n"
}
