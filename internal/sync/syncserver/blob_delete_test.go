package syncserver

import (
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/codec/syncwire"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// TestDeleteBlobs: S53.
func TestDeleteBlobs(t *testing.T) {
	r := newRig(t)
	remove := func(token, list string) *relaytest.Response {
		return r.do("POST", "/v1/blobs/delete", token, `{"ownerId":"`+owner+`","hashes":`+list+`}`)
	}
	hash := `"` + hashOf("abc") + `"`
	repeated := func(n int) string { return "[" + strings.Repeat(hash+",", n-1) + hash + "]" }
	r.want("unknown owner", remove(tokenA, "[]"), 404, "unknown_owner")
	r.put("first", "abc", storedAnswer)
	r.put("second", "kept", storedAnswer)

	r.want("wrong token", remove(tokenB, repeated(1)), 401, "unauthorized")
	r.want("wrong token and body", remove(tokenB, "[1]"), 401, "unauthorized")
	r.want("no array", remove(tokenA, hash), 400, "bad_request")
	r.want("one bad hash", remove(tokenA, "["+hash+`,"x"]`), 400, "bad_hash")
	r.want("too many", remove(tokenA, repeated(syncwire.MaxDeleteHashes+1)), 413, "body_too_large")

	res := remove(tokenA, repeated(syncwire.MaxDeleteHashes))
	r.wantBody("delete", res, `{"deletedBlobs":1,"reclaimedBytes":3}`)
	if origin := res.Header.Get("Access-Control-Allow-Origin"); origin != "*" || r.used() != 4 {
		t.Errorf("origin %q, %d bytes used", origin, r.used())
	}
	r.wantBody("again", remove(tokenA, repeated(1)), `{"deletedBlobs":0,"reclaimedBytes":0}`)
	r.want("deleted", r.do("GET", blobPath(hashOf("abc")), tokenA, ""), 404, "unknown_blob")
	r.put("upload again", "abc", storedAnswer)

	r.do("POST", "/v1/owner/close", tokenA, `{"ownerId":"`+owner+`"}`)
	r.want("closed", remove(tokenA, repeated(1)), 410, "owner_closed")
}
