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

// headBlob reports whether the relay has a chunk (S45). An unknown owner has
// none.
func (r *remote) headBlob(ctx context.Context, hash string) (bool, error) {
	answer, err := r.call(ctx, shortTime, http.MethodHead, blobPath(hash), r.owner(), nil, maxAnswerBytes)
	if _, absent := refused(err, http.StatusNotFound); absent {
		return false, nil
	}
	return err == nil && answer != nil, err
}

// putBlob stores a chunk at the relay. The bytes are borrowed until return.
func (r *remote) putBlob(ctx context.Context, hash string, sealed []byte) error {
	answer, err := r.call(ctx, shortTime, http.MethodPut, blobPath(hash), r.owner(), sealed, maxAnswerBytes)
	if err == nil && answer == nil {
		return &Refusal{Status: http.StatusNoContent} // only a 200 confirms the chunk
	}
	return err
}

// getBlob downloads a chunk without verifying it. An oversized response is a
// bad_chunk *fault.
func (r *remote) getBlob(ctx context.Context, hash string) ([]byte, error) {
	sealed, err := r.call(ctx, shortTime, http.MethodGet, blobPath(hash), r.owner(), nil, maxSealedBytes)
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
