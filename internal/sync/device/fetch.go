package device

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"sync/atomic"

	"github.com/sluice-relay/sluice/codec/synccrypt"
	"github.com/sluice-relay/sluice/internal/lib/platform"
	"github.com/sluice-relay/sluice/internal/sync/device/devicestore"
)

// Errors of fetching.
var (
	ErrNoBlob   = errors.New("no such attachment here: sync and try again")
	ErrOldBlob  = errors.New("the attachment is encrypted for an earlier owner; a device that holds it must sync first")
	ErrBlobHash = errors.New("the file does not match the SHA-256 in its manifest")
	ErrChunk    = errors.New("cannot download a chunk")
)

// ChunkError identifies a chunk that was unavailable or failed verification
// (D52). It wraps ErrChunk.
type ChunkError struct {
	Blob  string
	Index int    // from 0
	Hash  string // its name at the relays
	Relay string // URL; "" for all relays, or for the local copy
	Err   error
}

func (e *ChunkError) Error() string {
	from := ""
	if e.Relay != "" {
		from = " from " + e.Relay
	}
	return fmt.Sprintf("chunk %d (%s) of attachment %s%s: %v", e.Index, e.Hash, shorten(e.Blob), from, e.Err)
}

// Unwrap returns ErrChunk and the cause.
func (e *ChunkError) Unwrap() []error { return []error{ErrChunk, e.Err} }

// Reasons to reject a chunk, besides a wrong hash or tag.
var (
	errChunkHash = errors.New("its bytes do not match its hash")
	errChunkSize = errors.New("its size does not match the manifest")
)

// Fetch writes a blob to w. It downloads missing chunks, trying the relays in
// turn, and stores them so that an interrupted fetch resumes. Before it writes
// the first byte, it verifies each chunk's hash, tag and size, and the blob's
// SHA-256 (D52). Errors: ErrNoBlob, ErrOldBlob, *ChunkError, ErrBlobHash and
// those of w. progress counts plaintext bytes; calls come from several
// goroutines but never overlap. Any goroutine.
func (d *Device) Fetch(ctx context.Context, blob string, w io.Writer, progress func(Progress)) error {
	f, err := d.fetcher(blob)
	if err != nil {
		return err
	}
	if err := f.download(ctx, progress); err != nil {
		return err
	}
	if err := f.stream(ctx, io.Discard); err != nil {
		return err
	}
	return f.stream(ctx, w)
}

// FetchFile fetches a blob into path+".part" and renames it to path once it is
// verified, replacing any existing file. If path is not a regular file, it is
// written directly.
func (d *Device) FetchFile(ctx context.Context, blob, path string, progress func(Progress)) error {
	if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() {
		out, err := os.OpenFile(path, os.O_WRONLY, 0)
		if err != nil {
			return err
		}
		return errors.Join(d.Fetch(ctx, blob, out, progress), out.Close())
	}
	f, err := d.fetcher(blob)
	if err != nil {
		return err
	}
	if err := f.download(ctx, progress); err != nil {
		return err
	}
	part := path + ".part"
	out, err := os.Create(part)
	if err != nil {
		return err
	}
	err = f.stream(ctx, out)
	if err == nil {
		err = out.Sync()
	}
	if err = errors.Join(err, out.Close()); err == nil {
		err = platform.Rename(part, path)
	}
	if err != nil {
		return errors.Join(err, ignoreAbsent(platform.Remove(part)))
	}
	return platform.Sync(filepath.Dir(path))
}

// fetchMissing downloads the missing chunks of all blobs. It continues after a
// failure and returns the first few errors.
func (d *Device) fetchMissing(ctx context.Context, progress func(Progress)) error {
	const told = 5
	var failed []error
	missed := 0
	note := func(err error) error {
		if err == nil || ctx.Err() != nil {
			return nil
		}
		missed++
		if missed <= told {
			failed = append(failed, err)
		}
		return nil
	}
	progress = oneAtATime(progress)
	p := newPool(ctx)
	err := d.eachManifest(func(_ devicestore.Row, m *synccrypt.Manifest) error {
		if ctx.Err() != nil || d.chunks().holdsAll(m) {
			return ctx.Err()
		}
		f, err := d.fetcherOf(m)
		if err != nil {
			return p.add(0, 0, nil, func(error) error { return note(err) })
		}
		return f.addTo(p, progress, note)
	})
	err = cmp.Or(err, p.close())
	if missed > told {
		failed = append(failed, fmt.Errorf("and %d more attachments", missed-told))
	}
	return errors.Join(append(failed, err)...)
}

// source is a relay that chunks may come from.
type source struct {
	relay devicestore.Relay
	r     *remote
	// gone is set when this fetch should stop asking the relay. Atomic.
	gone atomic.Bool
}

// fetcher fetches one blob. Immutable except for source.gone.
type fetcher struct {
	d       *Device
	m       *synccrypt.Manifest
	id      *synccrypt.Identity // of the manifest's owner
	sources []*source
}

func (d *Device) fetcher(blob string) (*fetcher, error) {
	m, err := d.manifest(blob)
	if err != nil {
		return nil, err
	}
	return d.fetcherOf(m)
}

// fetcherOf returns a fetcher for a blob of the current owner, or of the
// previous one while its credential is kept.
func (d *Device) fetcherOf(m *synccrypt.Manifest) (*fetcher, error) {
	id, err := d.identity()
	if err != nil {
		return nil, err
	}
	if m.OwnerID != id.OwnerID {
		if id, _, err = d.directory().read(oldFile); err != nil {
			return nil, err
		}
		if id == nil || m.OwnerID != id.OwnerID {
			return nil, fmt.Errorf("%w: %q", ErrOldBlob, shorten(m.BlobID))
		}
	}
	relays, err := d.store.Relays()
	if err != nil {
		return nil, err
	}
	f := &fetcher{d: d, m: m, id: id}
	for _, relay := range relays {
		r, err := d.remote(relay.URL, id)
		if err != nil {
			return nil, err
		}
		f.sources = append(f.sources, &source{relay: relay, r: r})
	}
	return f, nil
}

// download fetches the chunks that are not stored locally.
func (f *fetcher) download(ctx context.Context, progress func(Progress)) error {
	p := newPool(ctx)
	_ = f.addTo(p, progress, func(err error) error { return err }) // close returns it
	return p.close()
}

// addTo adds the download to a pool, as pool.add does.
func (f *fetcher) addTo(p *pool, progress func(Progress), done func(error) error) error {
	tell := progressCounter(progress, "fetch", f.m.ByteSize)
	var here atomic.Int64
	var came atomic.Bool
	telling := make(chan struct{}, 1) // one at a time
	places := 1
	if f.m.ByteSize > synccrypt.ChunkBytes/2 && f.m.ChunkSize > synccrypt.ChunkBytes/2 {
		places = 2 // it is in memory twice while it is verified
	}
	return p.add(len(f.m.Chunks), places, func(ctx context.Context, i int) error {
		if !f.d.chunks().holds(f.m.Chunks[i]) {
			if _, err := f.get(ctx, i); err != nil {
				return err
			}
			came.Store(true)
		}
		telling <- struct{}{}
		tell(here.Add(f.m.Chunks[i].PlaintextSize))
		<-telling
		return nil
	}, func(err error) error {
		if came.Load() {
			err = f.keep(err)
		}
		return done(err)
	})
}

// keep makes the downloaded chunks durable. err is the result of the download.
func (f *fetcher) keep(err error) error {
	if err := errors.Join(err, f.d.chunks().flush()); err != nil {
		return err
	}
	if len(f.sources) > 1 && f.m.OwnerID == f.d.OwnerID() {
		// Another relay may lack the blob, which we could not upload until now.
		return f.d.store.QueueBlob(f.m.BlobID)
	}
	return nil
}

// get downloads a chunk from the first relay with a valid copy, stores it, and
// returns it sealed.
func (f *fetcher) get(ctx context.Context, i int) ([]byte, error) {
	chunk := f.m.Chunks[i]
	var failed []error
	for _, s := range f.sources {
		if s.gone.Load() {
			continue
		}
		sealed, err := s.r.getBlob(ctx, chunk.Hash, chunk.Size)
		if err == nil {
			if _, err = f.open(nil, sealed, i); err == nil {
				return sealed, f.d.chunks().put(chunk.Hash, sealed)
			}
		}
		if ctx.Err() != nil {
			return nil, context.Cause(ctx)
		}
		failed = append(failed, f.recordFailure(s, i, err))
	}
	switch {
	case len(f.sources) == 0:
		failed = append(failed, ErrNoRelays)
	case len(failed) == 0:
		failed = append(failed, errors.New("every relay has failed before"))
	case len(failed) == 1:
		return nil, failed[0]
	}
	return nil, &ChunkError{Blob: f.m.BlobID, Index: i, Hash: chunk.Hash, Err: errors.Join(failed...)}
}

// open verifies a chunk's hash and then decrypts it (D50, D52).
func (f *fetcher) open(plain, sealed []byte, i int) ([]byte, error) {
	chunk := f.m.Chunks[i]
	if synccrypt.ChunkHash(sealed) != chunk.Hash {
		return nil, errChunkHash
	}
	if int64(len(sealed)) != chunk.Size {
		return nil, errChunkSize
	}
	plain, err := f.id.OpenChunk(plain[:0], sealed, f.m.BlobID, i)
	if err == nil && int64(len(plain)) != chunk.PlaintextSize {
		err = errChunkSize
	}
	return plain, err
}

// recordFailure counts a bad chunk, marks a relay that is not worth asking
// again, and returns an error that names both.
func (f *fetcher) recordFailure(s *source, i int, err error) error {
	chunk := f.m.Chunks[i]
	bad := errors.Is(err, errChunkHash) || errors.Is(err, errChunkSize) || errors.Is(err, synccrypt.ErrTag) || errors.Is(err, synccrypt.ErrChunk)
	if answer, ok := errors.AsType[*fault](err); ok && answer.reason == reasonBadChunk {
		bad = true
	}
	switch {
	case bad:
		f.d.o.Log.Warn("a relay returned an invalid chunk", "relay", s.relay.Name(), "blob", f.m.BlobID, "index", i, "hash", chunk.Hash, "err", err)
		if err := f.d.store.Refuse(s.relay.ID, devicestore.Refusal{Reason: reasonBadChunk, Event: fmt.Sprintf("%s#%d", chunk.Hash, i)}); err != nil {
			f.d.o.Log.Warn("cannot record a refused chunk", "err", err)
		}
	default:
		if _, absent := refused(err, http.StatusNotFound); !absent {
			s.gone.Store(true)
		}
	}
	return &ChunkError{Blob: f.m.BlobID, Index: i, Hash: chunk.Hash, Relay: s.relay.Name(), Err: err}
}

// stream writes and verifies the blob. It downloads locally damaged chunks
// again.
func (f *fetcher) stream(ctx context.Context, w io.Writer) error {
	whole := sha256.New()
	var sealed, plain []byte
	for i, chunk := range f.m.Chunks {
		if err := ctx.Err(); err != nil {
			return err
		}
		var err error
		if sealed, err = f.d.chunks().get(sealed, chunk.Hash); err != nil {
			if sealed, err = f.get(ctx, i); err != nil {
				return err
			}
		}
		if plain, err = f.open(plain, sealed, i); err != nil {
			return &ChunkError{Blob: f.m.BlobID, Index: i, Hash: chunk.Hash, Err: err}
		}
		whole.Write(plain)
		if _, err := w.Write(plain); err != nil {
			return err
		}
	}
	if synccrypt.HashText([sha256.Size]byte(whole.Sum(nil))) != f.m.SHA256 {
		return fmt.Errorf("%w: attachment %q", ErrBlobHash, shorten(f.m.BlobID))
	}
	return nil
}
