package synccrypt

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"io"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
)

// manual holds the vectors of docs/protocols/sync-format.md.
type manual struct {
	*testing.T
	in        map[string]string
	unchecked map[string]string // results
}

// Every vector of the manual is what this package computes from its inputs.
// Covers D10.
func TestManualVectors(t *testing.T) {
	m := manual{t, map[string]string{}, map[string]string{}}
	page := string(noError(os.ReadFile("../../docs/protocols/sync-format.md")))
	blocks := strings.Join(regexp.MustCompile("```vector\n[^`]*").FindAllString(page, -1), "")
	for _, line := range regexp.MustCompile(`(?m)^(\S+) (=|->) (.*)$`).FindAllStringSubmatch(blocks, -1) {
		if line[2] == "=" {
			m.in[line[1]] = line[3]
		} else {
			m.unchecked[line[1]] = line[3]
		}
	}
	entropy := noError(phraseEntropy(strings.Fields(m.in["phrase"])))
	m.check("phrase.entropy", hex.EncodeToString(entropy))
	m.checkKeys("phrase", phraseKeys(entropy))
	m.checkKeys("native", nativeKeys(noError(base64url.DecodeString(m.in["native"][len(nativePrefix):]))))
	m.check("json.canonical", string(noError(Canonical(nil, []byte(m.in["json"])))))
	for _, name := range []string{"clock.later", "clock.behind", "clock.full"} {
		args := strings.Fields(m.in[name])
		wall := time.UnixMilli(noError(strconv.ParseInt(args[1], 10, 64)))
		m.check(name+".next", noError(Tick(noError(ParseHLC(args[0])), wall, args[2])).String())
	}
	id := identity(t, m.in["phrase"])
	m.check("streamId", id.StreamID(m.in["table"], m.in["id"]))
	m.checkEvent(id, "upsert", []byte(m.in["row"]))
	m.checkEvent(id, "delete", nil)
	m.checkFile(id)
	if len(m.unchecked) > 0 {
		t.Errorf("not checked: %v", m.unchecked)
	}
}

func (m manual) check(name, got string) {
	m.Helper()
	if want := m.unchecked[name]; got != want {
		m.Errorf("%s is %s, the page has %s", name, got, want)
	}
	delete(m.unchecked, name)
}

func (m manual) checkKeys(name string, k keys) {
	m.check(name+".ownerId", k.ownerID)
	m.check(name+".relayAuth", k.relayAuth)
	m.check(name+".dataKey", hex.EncodeToString(k.data))
	m.check(name+".streamKey", hex.EncodeToString(k.stream))
}

func (m manual) checkEvent(id *Identity, op string, row []byte) {
	p := Payload{SchemaVersion: 1, Table: m.in["table"], ID: m.in["id"], HLC: m.in[op+".hlc"], Row: row, Deleted: row == nil}
	m.check(op+".payload", string(noError(p.Append(nil))))
	created := noError(time.Parse(time.RFC3339, m.in["createdAt"]))
	envelope := noError(id.Seal(nil, &p, m.in["deviceId"], created, m.nonce(op)))
	m.check(op+".envelope", string(envelope))
	s := getScratch()
	defer s.put()
	header := noError(s.parse(envelope))
	s.authenticated(&header)
	m.check(op+".aad", string(s.aad))
}

func (m manual) checkFile(id *Identity) {
	file, size := []byte(m.in["file"]), noError(strconv.Atoi(m.in["chunkSize"]))
	manifest := Manifest{
		Version: 1, OwnerID: id.OwnerID, BlobID: m.in["blobId"], MimeType: m.in["mimeType"], CreatedAt: m.in["createdAt"],
		ByteSize: int64(len(file)), ChunkSize: int64(size), SHA256: HashText(sha256.Sum256(file)),
	}
	for i, plain := range slices.Collect(slices.Chunk(file, size)) {
		name := "chunk" + strconv.Itoa(i)
		sealed := noError(id.SealChunk(nil, plain, manifest.BlobID, i, m.nonce(name)))
		m.check(name+".sealed", base64url.EncodeToString(sealed))
		manifest.Chunks = append(manifest.Chunks, Chunk{ChunkHash(sealed), int64(len(sealed)), int64(len(plain))})
	}
	m.check("manifest", string(noError(manifest.Append(nil))))
}

func (m manual) nonce(name string) io.Reader {
	return bytes.NewReader(noError(base64url.DecodeString(m.in[name+".nonce"])))
}

func noError[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}
