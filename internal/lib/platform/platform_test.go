package platform

import (
	"errors"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"testing"
)

func wantErr(t *testing.T, what string, got, want error) {
	t.Helper()
	if !errors.Is(got, want) {
		t.Fatalf("%s: got %v, want %v", what, got, want)
	}
}

func newFile(t *testing.T) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "file")
	wantErr(t, "write", os.WriteFile(path, []byte("text"), 0o600), nil)
	return path
}

func TestLocksExcludeEachOther(t *testing.T) {
	for _, path := range []string{t.TempDir(), newFile(t)} {
		lock := func(mode LockMode, want error) func() {
			t.Helper()
			unlock, err := LockPath(path, mode, 0)
			wantErr(t, path, err, want)
			return unlock
		}
		first, second := lock(Shared, nil), lock(Shared, nil)
		first()
		lock(Exclusive, ErrLocked)
		second()
		unlock := lock(Exclusive, nil)
		lock(Shared, ErrLocked)
		unlock()
	}
}

func TestLockedFileCanBeReadAndRemoved(t *testing.T) {
	path := newFile(t)
	unlock, err := LockPath(path, Exclusive, 0)
	wantErr(t, "lock", err, nil)
	defer unlock()
	_, err = os.ReadFile(path)
	wantErr(t, "read", err, nil)
	wantErr(t, "remove", Remove(path), nil)
	_, err = LockPath(path, Exclusive, 0)
	wantErr(t, "lock after removal", err, fs.ErrNotExist)
}

func TestSyncTakesFilesAndDirectories(t *testing.T) {
	path := newFile(t)
	wantErr(t, "file", Sync(path), nil)
	wantErr(t, "directory", Sync(filepath.Dir(path)), nil)
	wantErr(t, "missing file", Sync(path+"x"), fs.ErrNotExist)
}

func TestRenameReplacesFileThatIsBeingRead(t *testing.T) {
	from, to := newFile(t), newFile(t)
	reader, err := os.Open(to)
	wantErr(t, "open", err, nil)
	go func() { _ = reader.Close() }()
	wantErr(t, "rename", Rename(from, to), nil)
}

func TestPrivateFileIsNotExposed(t *testing.T) {
	path := newFile(t)
	wantErr(t, "make private", MakePrivate(path), nil)
	if why, err := Exposure(path); why != "" || err != nil {
		t.Errorf("exposure: %q, %v", why, err)
	}
	_, err := Exposure(path + "x")
	wantErr(t, "missing file", err, fs.ErrNotExist)
}

func TestBrokenPipeIsRecognised(t *testing.T) {
	r, w, err := os.Pipe()
	wantErr(t, "pipe", errors.Join(err, r.Close()), nil)
	defer w.Close()
	if _, err := w.WriteString("x"); !BrokenPipe(err) || ConnRefused(err) {
		t.Errorf("write: %v", err)
	}
}

func TestRefusedConnectionIsRecognised(t *testing.T) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	wantErr(t, "listen", err, nil)
	defer ln.Close()
	// A client's port is reserved, and nothing listens on it.
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)}}
	conn, err := dialer.Dial("tcp", ln.Addr().String())
	wantErr(t, "dial", err, nil)
	defer conn.Close()
	if _, err := net.Dial("tcp", conn.LocalAddr().String()); !ConnRefused(err) || BrokenPipe(err) {
		t.Errorf("dial: %v", err)
	}
}
