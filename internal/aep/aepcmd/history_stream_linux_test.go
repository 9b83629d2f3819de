package aepcmd

import (
	"bytes"
	"compress/gzip"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/client/cmdline"
	"github.com/sluice-relay/sluice/internal/testrig/cmdtest"
	"github.com/sluice-relay/sluice/internal/testrig/fixture"
	"github.com/sluice-relay/sluice/internal/testrig/smalldisk"
	"github.com/sluice-relay/sluice/internal/testrig/testrelay"
)

// backedUp starts a relay with one event in dir, and returns its variables and its backup.
func backedUp(t *testing.T, dir string) (env []string, backup string) {
	env = []string{"SLUICE_DATA=" + dir, "SLUICE_HISTORY=1MiB", "SLUICE_SURFACES=aep"}
	cmdtest.Serve(t, env...).Post(t, cmdtest.Event)
	o := sluice.Run(t, nil, env, "history", "backup", "-")
	if o.Code != cmdline.ExitOK || !strings.Contains(o.Stderr, "to standard output") {
		t.Fatalf("exit %d: %s", o.Code, o.Stderr)
	}
	return env, o.Stdout
}

// Covers R2816.
func TestRestoreTakesOnlyAWholeBackup(t *testing.T) {
	t.Parallel()
	running, backup := backedUp(t, t.TempDir())
	dir := t.TempDir()
	path := filepath.Join(dir, "history.db")
	restore := func(env []string, file, input string, code int, want string) {
		t.Helper()
		o := sluice.Run(t, strings.NewReader(input), env, "history", "restore", file)
		if o.Code != code || !strings.Contains(o.Stdout+o.Stderr, want) {
			t.Errorf("%d bytes: got %+v, want %d and %q", len(input), o, code, want)
		}
	}
	restore(running, "-", backup, cmdline.ExitFailed, "stop the relay first")

	var packed bytes.Buffer
	z := gzip.NewWriter(&packed)
	_, err := io.WriteString(z, backup)
	fixture.NoError(t, err)
	fixture.NoError(t, z.Close())
	env := []string{"SLUICE_DATA=" + dir}
	fixture.NoError(t, os.WriteFile(path+"."+strings.Repeat("A", 26)+".part", nil, 0o600))
	restore(env, "-", backup, cmdline.ExitOK, "from standard input")
	restore(env, "-", packed.String(), cmdline.ExitOK, "new boot ID")
	if o := sluice.Run(t, nil, env, "history", "export"); o.Stdout != cmdtest.Event+"\n" || !strings.Contains(o.Stderr, "restored") {
		t.Errorf("the restored history has %+v", o)
	}

	before, err := os.ReadFile(path)
	fixture.NoError(t, err)
	const page = testrelay.PageBytes
	lastPage := len(backup) - page
	for input, want := range map[string]string{
		"":                                    "empty",
		backup[:50]:                           "not whole",
		backup[:lastPage]:                     "not whole",
		backup[:len(backup)-1]:                "not whole",
		backup + "\n":                         "goes on after",
		packed.String()[:packed.Len()-1]:      "truncated",
		strings.Repeat("error: no pod\n", 20): "not a SQLite database",
		backup[:lastPage] + strings.Repeat("x", page): "restore from standard input: ",
	} {
		restore(env, "-", input, cmdline.ExitFailed, want)
	}
	restore(env, cmdtest.File(t, "short.db", backup[:len(backup)-1]), "", cmdline.ExitFailed, "not whole")
	after, _ := os.ReadFile(path)
	if files, _ := os.ReadDir(dir); len(files) != 1 || !bytes.Equal(before, after) {
		t.Errorf("the directory has changed: %v", files)
	}
}

// Covers R2815 and R2816.
func TestBackupNeedsAPipeOrAFile(t *testing.T) {
	t.Parallel()
	variables, _ := backedUp(t, t.TempDir())
	_, tty := cmdtest.Terminal(t)
	for _, command := range []string{"backup", "restore"} {
		var stderr strings.Builder
		env := cmdtest.Env(variables...)
		env.Stdin = tty
		env.Stdout = tty
		env.Stderr = &stderr
		if code := sluice.RunIn(cmdtest.Context(t), env, "history", command, "-"); code != cmdline.ExitUsage || !strings.Contains(stderr.String(), "without -t") {
			t.Errorf("%s on a terminal: exit %d: %s", command, code, &stderr)
		}
	}

	reader, writer, err := os.Pipe()
	fixture.NoError(t, err)
	defer writer.Close()
	fixture.NoError(t, reader.Close())
	cmd, stderr := cmdtest.Command(t, variables, "history", "backup", "-")
	cmd.Stdout = writer
	if err := cmd.Run(); cmd.ProcessState.ExitCode() != cmdline.ExitFailed || !strings.Contains(stderr.String(), "incomplete: its reader has closed") {
		t.Errorf("into a broken pipe: %v: %s", err, stderr)
	}
}

// Covers R2815.
func TestBackupNeedsNoRoom(t *testing.T) {
	t.Parallel()
	dir := smalldisk.Mount(t, 8<<20)
	variables, backup := backedUp(t, dir)
	testrelay.FillDisk(t, dir)
	cmd, stderr := cmdtest.Command(t, append(variables, "TMPDIR="+dir, "SQLITE_TMPDIR="+dir), "history", "backup", "-")
	if out, err := cmd.Output(); err != nil || len(out) < len(backup) {
		t.Errorf("%d bytes, %v: %s", len(out), err, stderr)
	}
}
