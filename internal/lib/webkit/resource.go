package webkit

import (
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"fmt"
	"strings"
	"sync"

	"github.com/sluice-relay/sluice/codec/deflate"
	"github.com/sluice-relay/sluice/codec/http1"
)

// Resource is a file at one address.
type Resource struct {
	File
	cacheControl string
	digest       string
	// gzipped is nil if compression gains nothing. It waits for the first
	// request, because most starts of the program serve no page.
	gzipped func() []byte
}

// NewResource returns a file that a browser revalidates on each use. The validator
// depends only on the content, so it is the same on every node.
func NewResource(f File) *Resource {
	sum := sha256.Sum256(f.Body)
	return &Resource{f, "no-cache", fmt.Sprintf("%x", sum[:12]), sync.OnceValue(func() []byte { return compress(f.Body) })}
}

// immutable returns the same file for an address whose content never changes.
func (r *Resource) immutable() *Resource {
	kept := *r
	kept.cacheControl = "max-age=31536000, immutable"
	return &kept
}

func compress(body []byte) []byte {
	var out bytes.Buffer
	w := gzip.NewWriter(&out)
	_, _ = w.Write(body) // a Buffer does not fail
	_ = w.Close()
	if out.Len() >= len(body) {
		return nil
	}
	return out.Bytes()
}

// Answer returns the response to a GET with these values of Accept-Encoding and
// If-None-Match. The caller may append to the fields, and sends no body with a 304.
func (r *Resource) Answer(acceptEncoding []byte, ifNoneMatch ...[]byte) (status int, fields []http1.Field, body []byte) {
	status, body = 200, r.Body
	etag := `"` + r.digest + `"`
	fields = []http1.Field{
		{Name: "Content-Type", Value: r.ContentType},
		{Name: "Cache-Control", Value: r.cacheControl},
		{Name: "Vary", Value: "Accept-Encoding"},
		{Name: "X-Content-Type-Options", Value: "nosniff"},
	}
	if deflate.AcceptsGzip(acceptEncoding) && r.gzipped() != nil {
		body = r.gzipped()
		etag = `"` + r.digest + `-gzip"`
		fields = append(fields, http1.Field{Name: "Content-Encoding", Value: "gzip"})
	}
	for held := range strings.SplitSeq(string(bytes.Join(ifNoneMatch, []byte(","))), ",") {
		// A proxy that compresses makes the validator weak.
		if strings.TrimPrefix(strings.TrimSpace(held), "W/") == etag {
			status = 304
		}
	}
	return status, append(fields, http1.Field{Name: "ETag", Value: etag}), body
}
