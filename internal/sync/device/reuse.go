package device

import (
	"context"
	"errors"
	"slices"

	"github.com/sluice-relay/sluice/codec/synccrypt"
	"github.com/sluice-relay/sluice/internal/sync/device/devicestore"
)

// findCopy returns an attachment that can stand in for want, or nil (D55).
func (d *Device) findCopy(ctx context.Context, want *synccrypt.Manifest, o AttachOptions) (found *synccrypt.Manifest, err error) {
	err = d.eachManifest(func(_ devicestore.Row, m *synccrypt.Manifest) error {
		wrongType := o.SameType && m.MimeType != want.MimeType
		wrongChunks := o.ChunkBytes != 0 && m.ChunkSize != o.ChunkBytes
		if m.SHA256 != want.SHA256 || m.OwnerID != want.OwnerID || wrongType || wrongChunks {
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
	return inParallel(ctx, len(f.m.Chunks), func(ctx context.Context, i int) error {
		hash := f.m.Chunks[i].Hash
		_, err := f.d.chunks().get(nil, hash)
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
