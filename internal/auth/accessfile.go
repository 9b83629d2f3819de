package auth

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/sluice-relay/sluice/codec/rawjson"
	"github.com/sluice-relay/sluice/internal/auth/signed"
	"github.com/sluice-relay/sluice/internal/lib/limit"
	"github.com/sluice-relay/sluice/internal/lib/units"
)

// Limits of an access file. Each request is compared with every grant's token.
const (
	maxFileGrants = 4096
	maxMaxFleets  = 65536
)

// errAccessEmpty keeps a failed write from disconnecting everybody.
var errAccessEmpty = errors.New("the file is empty; to have no grants, leave a comment in it")

// ReadAccessFile reads a file for [ParseAccess].
func ReadAccessFile(path string) (*Access, error) {
	text, err := readFile(path)
	if err != nil {
		return nil, err
	}
	return ParseAccess(path, text)
}

// ParseAccess parses the text of the access file at path (R601). The error is a
// [*TokenFileError]. It reads key files, so loops must not call it.
func ParseAccess(path string, text []byte) (*Access, error) {
	text = bytes.TrimPrefix(text, []byte(byteOrderMark))
	if len(bytes.TrimSpace(text)) == 0 {
		return nil, &TokenFileError{Path: path, Err: errAccessEmpty}
	}
	root := parseTOML(text)
	root.only("max_fleets", "fleet_defaults", "fleet", "grant", "issuer")
	c := &Access{
		MaxFleets:     root.number("max_fleets", 1, maxMaxFleets),
		FleetDefaults: readFleetLimits(root.table("fleet_defaults")),
		Fleets:        readFleets(root.table("fleet")),
	}
	for _, t := range root.tables("grant") {
		c.readGrant(t)
	}
	for _, t := range root.tables("issuer") {
		c.readIssuer(t, filepath.Dir(path))
	}
	signed.ReserveFleets(c.Issuers)
	c.erased = readErased(root.table("fleet"), c.Issuers, time.Now())
	signed.ShareRevocations(c.Issuers, readFleetRevocations(root.table("fleet"), c.erased))
	if named, most := len(c.namedFleets()), cmp.Or(c.MaxFleets, DefaultMaxFleets); named > most {
		root.failAt("max_fleets", fmt.Errorf("%d fleets, including %q, are more than %d (max_fleets)", named, DefaultFleet, most))
	}
	if root.doc.err != nil {
		return nil, &TokenFileError{Path: path, Line: root.doc.line, Err: NameEncoding(suspectText(text, root.doc.line), root.doc.err)}
	}
	return c, nil
}

// suspectText returns a line of text, or all of it if that is not UTF-8 at all.
func suspectText(text []byte, line int) []byte {
	if lines := bytes.Split(text, []byte("\n")); rawjson.ForeignEncoding(text) == "" && line >= 1 && line <= len(lines) {
		return append([]byte(byteOrderMark), lines[line-1]...) // a second mark is misplaced
	}
	return text
}

func readFleets(t table) map[string]FleetLimits {
	revokingKeys := []string{ErasedKey, revokedKey, subjectKey}
	fleets := map[string]FleetLimits{}
	for _, name := range t.keys() {
		if _, ok := t.values[name].(map[string]any); !ok {
			t.failAt(name, errors.New("a fleet's bounds belong under [fleet.NAME]"))
		} else if !fleetName.MatchString(name) {
			t.failAt(name, &FieldError{"fleet", errFleetName})
		}
		own := t.table(name)
		limits := readFleetLimits(own, revokingKeys...)
		// A table that only revokes tokens names no fleet, and so reserves no place (R3900, R4791).
		isBound := func(key string) bool { return !slices.Contains(revokingKeys, key) }
		if len(own.values) == 0 || slices.ContainsFunc(own.keys(), isBound) {
			fleets[name] = limits
		}
	}
	return fleets
}

// readFleetLimits also accepts otherKeys, which the caller reads.
func readFleetLimits(t table, otherKeys ...string) FleetLimits {
	keys := []string{"buffer", "max_sessions", "buffer_bytes", "bytes_per_second", "events_per_second", "max_connections", "owners"}
	t.only(append(keys, otherKeys...)...)
	return FleetLimits{
		BufferLimits: BufferLimits{
			BufferEvents: t.number("buffer", 1, math.MaxInt32),
			MaxSessions:  t.number("max_sessions", 1, math.MaxInt32),
			BufferBytes:  readSize(t, "buffer_bytes"),
		},
		BytesPerSecond:  readSize(t, "bytes_per_second"),
		EventsPerSecond: readRate(t, "events_per_second"),
		MaxConnections:  t.number("max_connections", 1, math.MaxInt32),
		owners:          readSwitch(t, "owners"),
	}
}

// readSwitch returns nil if the key is missing.
func readSwitch(t table, key string) *bool {
	if t.values[key] == nil {
		return nil
	}
	return new(value[bool](t, key, "true or false, without quotes"))
}

func readRate(t table, key string) float64 {
	rate := t.float(key)
	inRange := rate >= minEventsPerSecond && rate <= limit.MaxRate // false for NaN
	if t.values[key] != nil && !inRange {
		t.fail(key, "must be from %v to %d", minEventsPerSecond, limit.MaxRate)
	}
	return rate
}

func readSize(t table, key string) int64 {
	if t.values[key] == nil {
		return 0
	}
	size, err := units.ParseSize(fmt.Sprint(t.values[key]))
	if err != nil || size <= 0 {
		t.fail(key, `must be a size above 0, such as "64MiB"`)
	}
	return size
}

func (c *Access) readGrant(t table) {
	t.only("name", "token", "token_sha256", "fleet", "may", "filter", "capture", "expires", "max_connections", "events_per_second",
		"delay", "min_delay", "answers_for")
	g, err := GrantSpec{
		Name: t.text("name"), Fleet: t.text("fleet"), May: t.texts("may"),
		Filter: readFilter(t), Capture: t.text("capture"), Expires: t.time("expires"),
		MaxConnections: t.number("max_connections", 0, math.MaxInt32), EventsPerSecond: t.float("events_per_second"),
		Delay: readDelay(t, "delay"), MinDelay: readDelay(t, "min_delay"), AnswersFor: t.texts("answers_for"),
	}.listedGrant()
	if wrong, ok := errors.AsType[*FieldError](err); ok {
		t.failAt(wrong.Field, wrong)
	}
	d := readToken(t)
	if t.doc.err != nil {
		return
	}
	if other := c.grantOf(d); other != nil {
		t.fail("token", "grant %q has the same token", other.Name)
	}
	if len(c.grants) == maxFileGrants {
		t.failAt("", fmt.Errorf("more than %d grants (fixed limit)", maxFileGrants))
	}
	c.grants = append(c.grants, tokenGrant{d, g})
	c.clearTokens = c.clearTokens || t.values["token"] != nil
	c.noteToken(g.Name, t.text("token"))
}

// readDelay returns a delay as text. It accepts 0 without quotes.
func readDelay(t table, key string) string {
	if t.values[key] == int64(0) {
		return "0"
	}
	return value[string](t, key, `a duration in quotes, such as "250ms"`)
}

// readFilter returns a grant's filter as JSON.
func readFilter(t table) string {
	if members, ok := t.values["filter"].(map[string]any); ok && len(members) > 0 {
		if text, err := json.Marshal(members); err == nil {
			return string(text)
		}
	}
	return value[string](t, "filter", "a table of attributes, or JSON in a string")
}

// readToken returns the digest of a grant's token.
func readToken(t table) (d digest) {
	token, hashed := t.text("token"), t.text("token_sha256")
	if (token == "") == (hashed == "") {
		t.failAt("token", errors.New("a grant needs exactly one of token and token_sha256"))
	}
	if hashed == "" {
		if err := checkToken(token); err != nil {
			t.failAt("token", err)
		}
		return digestOf([]byte(token))
	}
	sum, err := hex.DecodeString(hashed)
	if err != nil || len(sum) != sha256.Size {
		t.fail("token_sha256", "must be 64 hexadecimal digits")
		return d
	}
	_, _ = binary.Decode(sum, binary.NativeEndian, d[:]) // the size is right
	if d == digestOf(nil) || d == digestOf([]byte("\n")) {
		t.fail("token_sha256", "is the digest of an empty token")
	}
	return d
}

// readIssuer adds an issuer, whose key file is relative to dir.
func (c *Access) readIssuer(t table, dir string) {
	t.only("keys", "issuer", "audience", "skew", "fleet", "may", "subjects", "claims", "scope_prefix", "fleets", "revoked_ids", revokedKey,
		subjectKey, "namespaces", "except_namespaces")
	spec := signed.IssuerSpec{
		Keys: t.text("keys"), Issuer: t.text("issuer"), Audience: t.text("audience"), Skew: t.text("skew"),
		Fleet: t.text("fleet"), May: t.texts("may"), Claims: map[string]string{},
		Subjects: readAdmitted(t, "subjects"), ScopePrefix: t.text("scope_prefix"), Fleets: readFleetIDs(t),
		RevokedIDs: t.texts("revoked_ids"), RevokedBefore: t.time(revokedKey), RevokedSubjects: readRevokedSubjects(t.table(subjectKey)),
		Namespaces: readAdmitted(t, "namespaces"), ExceptNamespaces: t.texts("except_namespaces"),
	}
	for ours, theirs := range t.table("claims").values {
		spec.Claims[ours], _ = theirs.(string) // NewIssuer refuses ""
	}
	switch {
	case strings.ContainsAny(spec.Keys, "\n{") || strings.Contains(spec.Keys, "-----"):
		t.fail("keys", "must be a path or an address, not the key itself")
	case spec.Fleet != "" && !fleetName.MatchString(spec.Fleet):
		t.fail("fleet", "%w", errFleetName)
	case t.values["may"] != nil && parseRights(spec.May) == 0:
		t.fail("may", "must list one or more of %s", strings.Join(rightNames, ", "))
	}
	issuer, err := signed.NewIssuer(spec, dir)
	if err == nil {
		err = issuer.CheckAgainst(c.Issuers)
	}
	if err != nil {
		key, _, _ := strings.Cut(err.Error(), " ") // its errors start with the key
		t.failAt(strings.TrimSuffix(key, ":"), err)
		return
	}
	c.Issuers = append(c.Issuers, issuer)
	c.issuerFleets = append(c.issuerFleets, issuer.Fleets()...)
	if spec.Namespaces != nil && slices.Contains(issuer.Fleets(), "") {
		c.matchesNamespaces = true
	}
}

// readAdmitted returns nil, which admits everybody, only if the key is missing.
func readAdmitted(t table, key string) []string {
	if t.values[key] == nil {
		return nil
	}
	return append([]string{}, t.texts(key)...)
}

// readFleetIDs returns an issuer's table of fleets, or nil if it has none.
func readFleetIDs(issuer table) map[string]string {
	t := issuer.table("fleets")
	if issuer.values["fleets"] == nil {
		return nil
	}
	names := map[string]string{}
	for _, id := range t.keys() {
		name, ok := t.values[id].(string)
		if !ok || id == "" {
			t.failAt(id, errors.New(`fleets: each entry must be ID = "fleet"; put an ID with dots in quotes`))
		} else if !fleetName.MatchString(name) {
			t.failAt(id, fmt.Errorf("fleets: a fleet's name %w", errFleetName))
		}
		names[id] = name
	}
	return names
}
