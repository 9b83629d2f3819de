package device

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
)

const reasonBadChunk = "bad_chunk"

func blobPath(hash string) string { return "/v1/blobs/" + hash }

// chunkRequest returns a request that moves size bytes of a chunk, and waits for
// room in its direction's window. A HEAD counts as an upload, so that it waits
// behind none on the line.
func (r *remote) chunkRequest(method, hash string, body []byte, size int) request {
	q := request{
		method: method, path: blobPath(hash), query: r.owner(), body: body,
		timeout: shortTime + uploadTime(len(body)), maxBytes: maxAnswerBytes, window: &r.uploads, size: size,
	}
	if method == http.MethodGet {
		q.window = &r.downloads
		q.maxBytes = maxSealedBytes
	}
	return q
}

// headBlob reports whether the relay has a chunk (S45). An unknown owner has
// none.
func (r *remote) headBlob(ctx context.Context, hash string) (bool, error) {
	there, _, err := r.lookUp(ctx, hash)
	return there, err
}

// lookUp is headBlob. For an absent chunk it also returns the relay's room in bytes, or 0.
func (r *remote) lookUp(ctx context.Context, hash string) (there bool, room int64, err error) {
	answer, err := r.send(ctx, r.chunkRequest(http.MethodHead, hash, nil, 0), maxAttempts)
	if f, absent := refused(err, http.StatusNotFound); absent {
		return false, f.room, nil
	}
	return err == nil && answer != nil, 0, err
}

// putBlob stores a chunk at the relay. The bytes are borrowed until return.
// Once they are being sent, only transit cancels the request: the relay may have
// counted it against a rate, and refused another for that reason (R4276).
func (r *remote) putBlob(ctx, transit context.Context, hash string, sealed []byte) error {
	q := r.chunkRequest(http.MethodPut, hash, sealed, len(sealed))
	q.transit = transit
	answer, err := r.send(ctx, q, maxAttempts)
	if err == nil && answer == nil {
		return &Refusal{Status: http.StatusNoContent} // only a 200 confirms the chunk
	}
	return err
}

// getBlob downloads a chunk of about size bytes without verifying it. An oversized
// response is a bad_chunk *fault.
func (r *remote) getBlob(ctx context.Context, hash string, size int64) ([]byte, error) {
	sealed, err := r.send(ctx, r.chunkRequest(http.MethodGet, hash, nil, int(min(size, maxSealedBytes))), maxAttempts)
	if f, ok := errors.AsType[*fault](err); ok {
		return nil, &fault{reasonBadChunk, f.detail}
	}
	return sealed, err
}

// maxDeleteHashes is how many chunks one deletion may name (S53).
const maxDeleteHashes = 1000

// deletesBlobs reports whether the relay offers the deletion of chunks.
func (r *remote) deletesBlobs(ctx context.Context) (bool, error) {
	h, err := r.health(ctx)
	if answered(err) {
		return false, nil
	}
	return slices.Contains(h.Features, "blob-delete"), err
}

// deleteBlobs deletes chunks at the relay, in parts if a proxy refuses so many.
// An unknown owner has none.
func (r *remote) deleteBlobs(ctx context.Context, hashes []string) error {
	slices.Sort(hashes) // the order would show which chunks form a file
	body, err := json.Marshal(map[string]any{"ownerId": r.id.OwnerID, "hashes": hashes})
	if err != nil {
		return err
	}
	answer, err := r.call(ctx, longTime, http.MethodPost, "/v1/blobs/delete", nil, body, maxAnswerBytes)
	if f, ok := refused(err, http.StatusNotFound); ok && f.Code == "unknown_owner" {
		return nil
	}
	if f, ok := errors.AsType[*Refusal](err); ok && f.bodyTooLarge() && len(hashes) > 1 {
		half := len(hashes) / 2
		if err := r.deleteBlobs(ctx, hashes[:half]); err != nil {
			return err
		}
		return r.deleteBlobs(ctx, hashes[half:])
	}
	if err != nil {
		return fmt.Errorf("deleting unused chunks: %w", err)
	}
	return decode(answer, &struct{}{})
}
