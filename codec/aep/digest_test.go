package aep

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"math"
	"math/rand/v2"
	"os/exec"
	"strings"
	"testing"
)

func sha256Of(text string) string {
	sum := sha256.Sum256([]byte(text))
	return hex.EncodeToString(sum[:])
}

// Covers R1730.
func TestDigestIsOfTheCanonicalForm(t *testing.T) {
	f := func(data, form string) {
		t.Helper()
		if got, err := DigestOf([]byte(data)); err != nil || got != sha256Of(form) {
			t.Errorf("%s: %s, %v, want the digest of %s", data, got, err, form)
		}
	}
	// RFC 8785, sections 3.2.2 to 3.2.4.
	f(`{ "numbers": [333333333.33333329, 1E30, 4.50, 2e-3, 0.000000000000000000000000001],
		"string": "\u20ac$\u000F\u000aA'\u0042\u0022\u005c\\\"\/", "literals": [null, true, false] }`,
		`{"literals":[null,true,false],"numbers":[333333333.3333333,1e+30,4.5,0.002,1e-27],"string":"€$\u000f\nA'B\"\\\\\"/"}`)
	f(`{"\ufb33":1,"\ud83d\ude00":2,"1":3,"\r":4}`, "{\"\\r\":4,\"1\":3,\"😀\":2,\"\ufb33\":1}")
	// RFC 8785, appendix B.
	for bits, form := range map[uint64]string{
		0x8000000000000000: "0",
		0x0000000000000001: "5e-324",
		0xffefffffffffffff: "-1.7976931348623157e+308",
		0x4340000000000000: "9007199254740992",
		0x4430000000000000: "295147905179352830000",
		0x44b52d02c7e14af6: "1e+23",
		0x444b1ae4d6e2ef4f: "999999999999999900000",
		0x444b1ae4d6e2ef50: "1e+21",
		0x3eb0c6f7a0b5ed8c: "9.999999999999997e-7",
		0x3eb0c6f7a0b5ed8d: "0.000001",
		0x43143ff3c1cb0959: "1424953923781206.2",
	} {
		f(fmt.Sprintf("%.30e", math.Float64frombits(bits)), form)
	}
	f(`["1.0\" 2.0",1.0,1e400,1e-400,"\uD83D"]`, `["1.0\" 2.0",1,null,0,"\ud83d"]`)

	// Readers disagree on these, so they match no other text.
	for _, data := range []string{`{"prompt":"ls", "prompt":"rm"}`, `{"a":1.0,"\u0061":1}`, "[ \"\xff\"]"} {
		f(data, data)
	}
	for _, data := range []string{"", "{", "1 2", "01"} {
		if got, err := DigestOf([]byte(data)); err == nil {
			t.Errorf("%q has the digest %s", data, got)
		}
	}
}

// Covers R1730.
func TestDigestAgreesWithJavaScript(t *testing.T) {
	node, err := exec.LookPath("node")
	if err != nil {
		t.Skip("node is not installed")
	}
	seed := rand.Uint64()
	r := rand.New(rand.NewPCG(seed, 1))
	units := []int{0, 8, '"', '/', '1', '\\', 'a', 0x7f, 0xe9, 0x2028, 0xd83d, 0xde00, 0xe000, 0xffff}
	text := func() string {
		return fmt.Sprintf(`\u%04x\u%04X`, units[r.IntN(len(units))], units[r.IntN(len(units))])
	}
	var lines []string
	for range 2000 {
		lines = append(lines, fmt.Sprintf(`{"%s1":[%d.%de%d, -%de%d],"%s2":{"10":"%s","9":%d}}`,
			text(), r.IntN(100), r.Uint64(), r.IntN(700)-350, r.IntN(1000), r.IntN(40)-15, text(), text(), r.Int64()))
	}
	cmd := exec.CommandContext(t.Context(), node, "-e", `
		const form = v => Array.isArray(v) ? "[" + v.map(form) + "]"
			: v && typeof v === "object" ? "{" + Object.keys(v).sort().map(k => JSON.stringify(k) + ":" + form(v[k])) + "}"
			: JSON.stringify(v);
		console.log(require("fs").readFileSync(0, "utf8").split("\n").map(l => form(JSON.parse(l))).join("\n"));`)
	cmd.Stdin = strings.NewReader(strings.Join(lines, "\n"))
	out, err := cmd.Output()
	forms := strings.Split(strings.TrimSpace(string(out)), "\n")
	if err != nil || len(forms) != len(lines) {
		t.Fatalf("%d lines, %v", len(forms), err)
	}
	for i, form := range forms {
		if got, err := DigestOf([]byte(lines[i])); err != nil || got != sha256Of(form) {
			t.Fatalf("seed %d: %s: %v, want the digest of %s", seed, lines[i], err, form)
		}
	}
}

// Covers R1731.
func TestLoweringRemovesDigests(t *testing.T) {
	command := `{"aep":"0.1","id":"01JZ0000000000000000000001","type":"control.attention.respond","time":"2026-01-01T00:00:00Z",` +
		`"source":"aep://host/board","agent":"board","session":"s","subject":"q","capture":"full",` +
		`"data":{"sluicedigests":["` + sha256Of("{}") + `"],"answer":{"option":"allow"}}}`
	lowered, err := Downlevel(nil, []byte(command), LevelMetadata)
	if err != nil || !strings.HasSuffix(string(lowered), `"data":{"answer":{"option":"allow"}}}`) {
		t.Errorf("%s, %v", lowered, err)
	}
}

func FuzzDigestOf(f *testing.F) {
	f.Add([]byte(`{"b":[1.0,-0,1e400],"a":"\ud83d 1.0"}`))
	f.Add([]byte(`{"a":1,"a":2}`))
	f.Fuzz(func(t *testing.T, data []byte) {
		digest, err := DigestOf(data)
		if valid := json.Valid(data); valid != (err == nil) || valid != (len(digest) == 2*sha256.Size) {
			t.Fatalf("%q: %q, %v", data, digest, err)
		}
	})
}
