package syncwire

import (
	"fmt"

	"github.com/sluice-relay/sluice/codec/rawjson"
)

// Limits of POST /v1/blobs/delete (S53).
const (
	// MaxDeleteHashes is how many chunks one request may name.
	MaxDeleteHashes = 1000
	// MaxDeleteBytes is the longest body: room for any spelling of the hashes.
	MaxDeleteBytes = MaxDeleteHashes*(6*hashChars+16) + MaxCloseBytes
)

// DecodeDeleteBlobs decodes the whole body of POST /v1/blobs/delete (S53). The
// error is an *Error: bad_request, body_too_large or bad_hash. As with
// DecodeCompact, owner is set whenever it could be read. body is borrowed until
// return.
func DecodeDeleteBlobs(body []byte) (owner string, hashes []string, err error) {
	fields, fault := decodeFields(body, "hashes")
	if fault != nil {
		return fields.owner, nil, fault
	}
	for e := rawjson.ElementsOf(fields.list); e.Next(); {
		if len(hashes) == MaxDeleteHashes {
			return fields.owner, nil, &Error{Code: BodyTooLarge, Index: -1, Reason: fmt.Sprintf(
				"the request names more than %d chunks (fixed limit)", MaxDeleteHashes)}
		}
		hash, _, ok := stringContent(e.Value, nil)
		if !ok || !ValidHash(string(hash)) {
			return fields.owner, nil, &Error{Code: BadHash, Index: -1, Reason: fmt.Sprintf(
				"hashes[%d] is not 43 base64url characters in their canonical spelling", len(hashes))}
		}
		hashes = append(hashes, string(hash))
	}
	return fields.owner, hashes, nil
}

// AppendBlobsDeleted appends the response to a deletion of chunks (S53).
func AppendBlobsDeleted(dst []byte, deletedBlobs, reclaimedBytes int64) []byte {
	dst = appendInt(dst, `{"deletedBlobs":`, deletedBlobs)
	dst = appendInt(dst, `,"reclaimedBytes":`, reclaimedBytes)
	return append(dst, '}')
}
