package summary

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/bytedance/sonic/encoder"

	"github.com/sluice-relay/sluice/codec/aep"
)

// rowWire has the members of the row in BenchmarkSonicRow.
type rowWire struct {
	Type      string    `json:"type"`
	Session   string    `json:"session"`
	Agent     string    `json:"agent,omitempty"`
	State     string    `json:"state,omitempty"`
	Since     time.Time `json:"since"`
	Heard     bool      `json:"heard"`
	Connected bool      `json:"connected,omitempty"`
	Project   string    `json:"project,omitempty"`
	Host      string    `json:"host,omitempty"`
	Person    string    `json:"person,omitempty"`
	Run       string    `json:"run,omitempty"`
	Started   time.Time `json:"started,omitzero"`
	Label     string    `json:"label,omitempty"`
	Tool      string    `json:"tool,omitempty"`
}

// BenchmarkSonicRow favours sonic, which gets its struct ready-made and does not check UTF-8.
func BenchmarkSonicRow(b *testing.B) {
	const name = "0198c6a2-7d1e-7c55-9a41-000000000001"
	r := newTableRig(b)
	for _, text := range []string{
		eventText(0, "session.started", `,"sluiceperson":"ann","sluiceproject":"shop","sluicehost":"host-a"`),
		eventText(1, "run.started", `,"run":"r_0042","data":{"label":"Fix the checkout"}`),
		eventText(2, "tool.requested", `,"run":"r_0042","data":{"tool":{"name":"Bash"}}`),
	} {
		r.write(inSession(name, text))
	}
	row, _ := r.Row(name)
	row.SetClaim(Claim{Connected: true})
	ours := row.AppendFrame(nil, aep.NoCeiling)
	var wire rowWire
	if err := json.Unmarshal(ours, &wire); err != nil {
		b.Fatal(err)
	}
	var out []byte
	err := encoder.EncodeInto(&out, &wire, encoder.NoValidateJSONMarshaler)
	if err != nil || string(out) != string(ours) {
		b.Fatalf("sonic writes %s, %v; want %s", out, err, ours)
	}
	b.Run("json=ours", func(b *testing.B) {
		for b.Loop() {
			out = row.AppendFrame(out[:0], aep.NoCeiling)
		}
	})
	b.Run("json=sonic", func(b *testing.B) {
		for b.Loop() {
			out = out[:0]
			_ = encoder.EncodeInto(&out, &wire, encoder.NoValidateJSONMarshaler)
		}
	})
}
