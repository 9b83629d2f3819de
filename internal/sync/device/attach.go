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

// AttachOptions configure Attach.
type AttachOptions struct {
	// MediaType defaults to application/octet-stream.
	MediaType string
	// Name appears only in progress reports and is not sent.
	Name string
	// ChunkBytes is the plaintext size of a chunk, up to synccrypt.ChunkBytes,
	// which is the default. Smaller chunks lower the largest size of the file.
	ChunkBytes int64
	// Reuse returns an existing attachment with the same content if all its chunks
	// are here or at a relay (D55). It must also have ChunkBytes if that is set,
	// and MediaType if SameType is.
	Reuse, SameType bool
	Progress        func(Progress)
}

// Attach reads r to its end, stores it as sealed chunks and queues them for every
// relay (D50, D51). Memory use is bounded. It returns the manifest, whose random
// BlobID other rows may refer to. If r has a known size that is too large, Attach
// returns ErrBlobSize without reading. Any goroutine.
func (d *Device) Attach(ctx context.Context, r io.Reader, o AttachOptions) (synccrypt.Manifest, error) {
	none := synccrypt.Manifest{}
	mediaType, err := checkMime(o.MediaType)
	if err != nil {
		return none, err
	}
	chunkBytes := cmp.Or(o.ChunkBytes, synccrypt.ChunkBytes)
	if chunkBytes < 1 || chunkBytes > synccrypt.ChunkBytes {
		return none, fmt.Errorf("%w: a size of %d bytes", synccrypt.ErrChunk, chunkBytes)
	}
	size := sizeOf(r)
	if size > synccrypt.MaxChunks*chunkBytes {
		return none, tooLarge(size, chunkBytes)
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
		ChunkSize: chunkBytes, CreatedAt: isoTime(d.o.Now()),
	}
	tell := progressCounter(o.Progress, "attach "+shorten(o.Name), size)
	var existing *synccrypt.Manifest
	if err = d.sealInto(ctx, id, &m, r, tell); err == nil && o.Reuse {
		existing, err = d.findCopy(ctx, &m, o)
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
	plain := make([]byte, m.ChunkSize)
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
				return tooLarge(-1, m.ChunkSize)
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

// keepManifest writes a manifest's row and queues the blob for the relays. It
// queues the blob twice: before the write, in case of a crash, and after it,
// because a concurrent delivery drops a blob that has no row yet.
func (d *Device) keepManifest(m *synccrypt.Manifest) error {
	row, err := m.Append(nil)
	if err != nil {
		return err
	}
	if err := d.store.QueueBlob(m.BlobID); err != nil {
		return err
	}
	if _, err := d.write(devicestore.Edit{Key: devicestore.Key{Table: blobTable, ID: m.BlobID}, Data: row}); err != nil {
		return err
	}
	if err := d.store.QueueBlob(m.BlobID); err != nil {
		d.o.Log.Warn("cannot queue an attachment for upload again", "err", err) // it is already queued
	}
	d.wrote()
	return nil
}

// tooLarge returns the error for a file of size bytes, negative if unknown.
func tooLarge(size, chunkBytes int64) error {
	text := fmt.Sprintf("at most %d bytes (%d MiB)", int64(MaxBlobBytes), MaxBlobBytes>>20)
	if chunkBytes < synccrypt.ChunkBytes {
		text = fmt.Sprintf("at most %d bytes without a larger chunk size", synccrypt.MaxChunks*chunkBytes)
	}
	if size < 0 {
		return fmt.Errorf("%w: %s", ErrBlobSize, text)
	}
	return fmt.Errorf("%w: %s, this has %d", ErrBlobSize, text, size)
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
