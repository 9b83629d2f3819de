package sqldb

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"testing"
)

// writerFunc is a consumer of a stream.
type writerFunc func([]byte)

func (w writerFunc) Write(p []byte) (int, error) {
	w(p)
	return len(p), nil
}

// Covers R2815.
func TestStreamIsOneStateWithoutFreePages(t *testing.T) {
	dir := t.TempDir()
	open := func(name string) *Conn {
		c, err := Open(Source(filepath.Join(dir, name), 0, "synchronous(OFF)"))
		wantErr(t, "open", err, nil)
		t.Cleanup(func() { _ = c.Close() })
		return c
	}
	writer := open("db")
	wantErr(t, "fill", errors.Join(writer.EnableWAL(), writer.Script(`CREATE TABLE t (v); INSERT INTO t VALUES (randomblob(500000));
		CREATE TABLE gone (v); INSERT INTO gone VALUES (printf('%.400000c', 'Z')); DROP TABLE gone`)), nil)
	reader := open("db")

	var stream []byte
	n, err := reader.Stream(writerFunc(func(p []byte) {
		stream = append(stream, p...)
		wantErr(t, "write meanwhile", writer.Script("INSERT INTO t VALUES (randomblob(9000))"), nil)
	}), func() error { return nil })
	wantErr(t, "stream", err, nil)
	if left := bytes.Count(stream, []byte("ZZZZ")) * 4; n != int64(len(stream)) || left > 2*PageBytes {
		t.Errorf("%d of %d bytes are counted, and %d deleted ones are left", n, len(stream), left)
	}
	wantErr(t, "receive", Receive(bytes.NewReader(stream), filepath.Join(dir, "copy")), nil)
	var state string
	wantErr(t, "read", open("copy").Row("SELECT integrity_check || (SELECT count(*) FROM t) FROM pragma_integrity_check", nil, &state), nil)
	if state != "ok1" {
		t.Errorf("the copy's check and count of rows are %q", state)
	}

	var unverified bytes.Buffer
	_, err = reader.Stream(&unverified, func() error { return ErrTakenAway })
	wantErr(t, "unverified", err, ErrTakenAway)
	wantErr(t, "receive unverified", Receive(&unverified, filepath.Join(dir, "bad")), ErrNotWhole)
}

func FuzzReceive(f *testing.F) {
	page := make([]byte, 512)
	copy(page, headerMagic+"\x02\x00")
	page[pageCountAt+3] = 1
	f.Add(page)
	f.Add(page[:511])
	f.Add(append(page, 0))
	f.Fuzz(func(t *testing.T, input []byte) {
		path := filepath.Join(t.TempDir(), "db")
		if Receive(bytes.NewReader(input), path) != nil {
			return
		}
		if got, _ := os.ReadFile(path); !bytes.Equal(got, input) || sizeIn(input) != int64(len(input)) {
			t.Errorf("%d bytes are accepted as a file of %d", len(input), len(got))
		}
	})
}
