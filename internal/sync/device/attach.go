package device

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"mime"
	"strings"
	"time"

	"github.com/sluice-relay/sluice/codec/synccrypt"
	"github.com/sluice-relay/sluice/internal/sync/device/devicestore"
)

const defaultMime = "application/octet-stream"

// maxMimeBytes bounds the type in a manifest.
const maxMimeBytes = 127

// Reasons to refuse an attachment. Nothing is stored.
var (
	ErrBlobSize = errors.New("too large to attach")
	ErrMime     = fmt.Errorf("not a media type such as image/png, of up to %d bytes", maxMimeBytes)
)

// MaxBlobBytes is the size of the largest attachment, 512 MiB: the manifest
// names each of its chunks and must fit into one row.
const MaxBlobBytes = synccrypt.MaxChunks * synccrypt.ChunkBytes

// Attach reads r to its end, stores it as sealed chunks and owes them to every
// relay (D50, D51). Memory use is bounded. It returns the manifest, whose
// random BlobID other rows may refer to. An empty mediaType means
// application/octet-stream. name appears only in progress reports and is not
// sent. If r has a known size above MaxBlobBytes, Attach returns ErrBlobSize
// without reading. Any goroutine.
func (d *Device) Attach(ctx context.Context, r io.Reader, mediaType, name string, progress func(Progress)) (synccrypt.Manifest, error) {
	return d.attach(ctx, r, mediaType, name, progress, nil)
}

// attach implements Attach. If find is not nil and returns a manifest, that is
// the result, and nothing new is stored.
func (d *Device) attach(ctx context.Context, r io.Reader, mediaType, name string, progress func(Progress),
	find func(*synccrypt.Manifest) (*synccrypt.Manifest, error),
) (synccrypt.Manifest, error) {
	none := synccrypt.Manifest{}
	mediaType, err := checkMime(mediaType)
	if err != nil {
		return none, err
	}
	size := sizeOf(r)
	if size > MaxBlobBytes {
		return none, tooLarge(size)
	}
	done, err := d.chunks().use() // also blocks a re-key
	if err != nil {
		return none, err
	}
	defer done()
	id, err := d.identity()
	if err != nil {
		return none, err
	}
	m := synccrypt.Manifest{
		Version: 1, OwnerID: id.OwnerID, BlobID: newBlobID(), MimeType: mediaType,
		ChunkSize: synccrypt.ChunkBytes, CreatedAt: isoTime(d.o.Now()),
	}
	tell := progressCounter(progress, "attach "+shorten(name), size)
	var existing *synccrypt.Manifest
	if err = d.sealInto(ctx, id, &m, r, tell); err == nil && find != nil {
		existing, err = find(&m)
	}
	if err != nil || existing != nil {
		d.chunks().drop(m.Chunks) // no other blob shares them
		return *cmp.Or(existing, &none), err
	}
	if err := d.keepManifest(&m); err != nil {
		return none, err // a sweep removes them if no row was written
	}
	d.retryBlobs()
	return m, nil
}

// sealInto reads r to its end, stores its chunks durably and adds them to the
// manifest.
func (d *Device) sealInto(ctx context.Context, id *synccrypt.Identity, m *synccrypt.Manifest, r io.Reader, tell func(int64)) error {
	whole := sha256.New()
	plain := make([]byte, synccrypt.ChunkBytes)
	var sealed []byte
	for {
		if err := ctx.Err(); err != nil {
			return err
		}
		n, err := io.ReadFull(r, plain)
		if err != nil && !errors.Is(err, io.EOF) && !errors.Is(err, io.ErrUnexpectedEOF) {
			return fmt.Errorf("reading the file to attach: %w", err)
		}
		if n > 0 {
			if len(m.Chunks) == synccrypt.MaxChunks {
				return tooLarge(-1)
			}
			whole.Write(plain[:n])
			var sealErr error
			if sealed, sealErr = d.addChunk(id, m, sealed[:0], plain[:n]); sealErr != nil {
				return sealErr
			}
			tell(m.ByteSize)
		}
		if err != nil {
			break
		}
	}
	m.SHA256 = synccrypt.HashText([sha256.Size]byte(whole.Sum(nil)))
	return d.chunks().flush()
}

// addChunk seals and stores a blob's next chunk. It returns the sealed buffer
// for reuse.
func (d *Device) addChunk(id *synccrypt.Identity, m *synccrypt.Manifest, sealed, plain []byte) ([]byte, error) {
	sealed, err := id.SealChunk(sealed, plain, m.BlobID, len(m.Chunks), rand.Reader)
	if err != nil {
		return sealed, err
	}
	hash := synccrypt.ChunkHash(sealed)
	if err := d.chunks().put(hash, sealed); err != nil {
		return sealed, err
	}
	m.Chunks = append(m.Chunks, synccrypt.Chunk{Hash: hash, Size: int64(len(sealed)), PlaintextSize: int64(len(plain))})
	m.ByteSize += int64(len(plain))
	return sealed, nil
}

// keepManifest writes a manifest's row and owes the blob to the relays. It
// queues the blob twice: before the write, in case of a crash, and after it,
// because a concurrent delivery drops a blob that has no row yet.
func (d *Device) keepManifest(m *synccrypt.Manifest) error {
	row, err := m.Append(nil)
	if err != nil {
		return err
	}
	if err := d.store.OweBlob(m.BlobID); err != nil {
		return err
	}
	if _, err := d.write(devicestore.Edit{Key: devicestore.Key{Table: blobTable, ID: m.BlobID}, Data: row}); err != nil {
		return err
	}
	if err := d.store.OweBlob(m.BlobID); err != nil {
		d.o.Log.Warn("cannot queue an attachment for upload again", "err", err) // it is already queued
	}
	d.wrote()
	return nil
}

func tooLarge(size int64) error {
	limit := fmt.Sprintf("at most %d bytes (%d MiB)", int64(MaxBlobBytes), MaxBlobBytes>>20)
	if size < 0 {
		return fmt.Errorf("%w: %s", ErrBlobSize, limit)
	}
	return fmt.Errorf("%w: %s, this has %d", ErrBlobSize, limit, size)
}

// checkMime validates a media type and applies the default.
func checkMime(mediaType string) (string, error) {
	if mediaType == "" {
		return defaultMime, nil
	}
	_, _, err := mime.ParseMediaType(mediaType)
	hidden := strings.ContainsFunc(mediaType, func(r rune) bool { return r < ' ' || r > '~' })
	if err != nil || hidden || len(mediaType) > maxMimeBytes || !strings.Contains(mediaType, "/") {
		return "", ErrMime
	}
	return mediaType, nil
}

// sizeOf returns the number of bytes left in a reader, or 0 if unknown.
func sizeOf(r io.Reader) int64 {
	switch r := r.(type) {
	case interface{ Len() int }:
		return int64(r.Len())
	case interface {
		io.Seeker
		Stat() (fs.FileInfo, error)
	}:
		info, err := r.Stat()
		if err != nil || !info.Mode().IsRegular() {
			return 0
		}
		at, err := r.Seek(0, io.SeekCurrent)
		if err != nil {
			return 0
		}
		return max(info.Size()-at, 0)
	}
	return 0
}

// newBlobID returns 128 random bits in base64url. The id never begins with a
// dash, which would look like a flag.
func newBlobID() string {
	for {
		var b [16]byte
		_, _ = rand.Read(b[:]) // never fails
		if id := base64.RawURLEncoding.EncodeToString(b[:]); id[0] != '-' {
			return id
		}
	}
}

// isoTime formats a time as the protocol requires (S9).
func isoTime(t time.Time) string { return t.UTC().Format("2006-01-02T15:04:05.000Z") }

// progressCounter returns a function that reports progress toward total bytes
// (0 if unknown). It is safe for concurrent use if progress is.
func progressCounter(progress func(Progress), phase string, total int64) func(done int64) {
	if progress == nil {
		return func(int64) {}
	}
	return func(done int64) { progress(Progress{Phase: phase, Done: done, Total: total}) }
}
