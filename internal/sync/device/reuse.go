package device

import (
	"context"
	"errors"
	"io"
	"slices"

	"github.com/sluice-relay/sluice/codec/synccrypt"
	"github.com/sluice-relay/sluice/internal/sync/device/devicestore"
)

// AttachOrReuse is Attach, but returns an existing attachment with the same
// content if all its chunks are here or at a relay (D55). With sameType, the
// media type must match too.
func (d *Device) AttachOrReuse(ctx context.Context, r io.Reader, mediaType, name string, sameType bool, progress func(Progress)) (synccrypt.Manifest, error) {
	return d.attach(ctx, r, mediaType, name, progress, func(m *synccrypt.Manifest) (*synccrypt.Manifest, error) {
		return d.findCopy(ctx, m, sameType)
	})
}

// findCopy returns an attachment that can stand in for want, or nil.
func (d *Device) findCopy(ctx context.Context, want *synccrypt.Manifest, sameType bool) (found *synccrypt.Manifest, err error) {
	err = d.eachManifest(func(_ devicestore.Row, m *synccrypt.Manifest) error {
		if m.SHA256 != want.SHA256 || m.OwnerID != want.OwnerID || sameType && m.MimeType != want.MimeType {
			return nil
		}
		f, err := d.fetcherOf(m)
		if err != nil || !f.available(ctx) {
			return errors.Join(err, ctx.Err())
		}
		found = m
		return errEnough
	})
	if found != nil {
		return found, nil
	}
	return nil, err
}

// available reports whether every chunk is intact here or listed by a relay.
func (f *fetcher) available(ctx context.Context) bool {
	return inParallel(ctx, len(f.m.Chunks), func(ctx context.Context, i int, buf *[]byte) (err error) {
		hash := f.m.Chunks[i].Hash
		*buf, err = f.d.chunks().get(*buf, hash)
		if err != nil && slices.ContainsFunc(f.sources, func(s *source) bool { return s.has(ctx, hash) }) {
			return nil
		}
		return err
	}) == nil
}

// has reports whether the relay has a chunk. It is not asked again after an error.
func (s *source) has(ctx context.Context, hash string) bool {
	if s.gone.Load() {
		return false
	}
	there, err := s.r.headBlob(ctx, hash)
	if err != nil {
		s.gone.Store(true)
	}
	return there
}
