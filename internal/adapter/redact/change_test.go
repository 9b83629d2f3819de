package redact

import (
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/codec/aep"
)

// R2577
func TestBothValuesOfAChangeAreHidden(t *testing.T) {
	r := New(Options{})
	short := strings.NewReplacer(replacements[secret], "§")
	for in, want := range map[string]string{
		`~ "DB_PASSWORD" = "a b" -> "c d" # forces replacement`: `~ "DB_PASSWORD" = § -> § # forces replacement`,

		`token = null -> "a", token = "" -> "b"`:                `token = null -> §, token = "" -> §`,
		`token = "a" -> null`:                                   `token = § -> null`,
		`token = "a" -> (known after apply)`:                    `token = § -> (known after apply)`,
		`token = (sensitive value)`:                             `token = (sensitive value)`,
		`token: "a" => "b" (forces new resource)`:               `token: § => § (forces new resource)`,
		`token: a → b → c, size: 1 → 2`:                         `token: § → § → §, size: 1 → 2`,
		`"token = \"a\" -> \"b\" x"`:                            `"token = § -> § x"`,
		`key = "name" -> "a1b2c3d4e5f6g7"`:                      `key = "name" -> "§"`,
		"token = \"a\" ->\nnext":                                "token = § ->\nnext",
		"\"token\": [-\"a-]{+\"b+} c\"\nnext":                   "\"token\": §\nnext",
		"  - name: DB_PASS\n-   value: a\n+   value: b\n  x: y": "  - name: DB_PASS\n-   value: §\n+   value: §\n  x: y",
		`User[a]/password: password changed 'a' to 'b'`:         `User[a]/password: § changed § to §`,
		`size changed from "a" to "b"`:                          `size changed from "a" to "b"`,
	} {
		if got := short.Replace(r.Text(in)); got != want {
			t.Errorf("%q: got %q, want %q", in, got, want)
		}
	}
}

// R2577
func TestCommandIsIncompleteIfANewValueMayBeAFile(t *testing.T) {
	for _, command := range []string{"echo token=a -> main.go", "echo token => main.go"} {
		if got := ask(command, "", aep.LevelRedacted); !got.Incomplete {
			t.Errorf("%q is asked as %q", command, got.Command)
		}
	}
}

// R2575, R2577
func TestPlanOfRealTerraform(t *testing.T) {
	const configuration = `
variable "v" {}
resource "terraform_data" "a" {
  input = {
    DB_PASSWORD = "ZZ ${var.v}"
    "a.token"   = var.v == "old" ? null : "ZZ"
    private_key = "ZZ\nZZ${var.v}\nZZ\n"
    env         = [{ name = "DB_PASS", value = "ZZ${var.v}" }]
    json        = jsonencode({ password = "ZZ${var.v}" })
    region      = "north-${var.v}"
  }
}`
	const script = "terraform apply -auto-approve -var v=old >/dev/null; terraform plan -var v=new; terraform plan -no-color -var v=new"
	plans := printed(t, "terraform", script, map[string]string{"main.tf": configuration})
	got := ask(plans, "", aep.LevelRedacted).Command
	if strings.Contains(got, "ZZ") || strings.Count(got, "north-new") != 2 {
		t.Error(got)
	}
}
