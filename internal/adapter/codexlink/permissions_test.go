package codexlink

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// These records have the form of Codex 0.177.3.
const (
	plainArguments = `{"cmd":"make","sandbox_permissions":"require_escalated"}`
	extraArguments = `{"cmd":"make","sandbox_permissions":"with_additional_permissions","additional_permissions":{"network":{"enabled":true}}}`
)

func itemLine(format string, args ...any) string {
	return `{"type":"response_item","payload":{` + fmt.Sprintf(format, args...) + "}}\n"
}

func callLine(id, arguments string) string {
	return itemLine(`"type":"function_call","name":"exec_command","arguments":%q,"call_id":%q`, arguments, id)
}

func offerLine(role string) string {
	return itemLine(`"type":"message","role":%q,"content":[{"type":"input_text","text":%q}]`, role, "use with_additional_permissions")
}

// R2560, R2561
func TestExtraPermissions(t *testing.T) {
	turn := contextLine("t", "user")
	offer := offerLine("developer") + turn
	plain, extra := callLine("a", plainArguments), callLine("b", extraArguments)
	output := func(id string) string { return itemLine(`"type":"function_call_output","call_id":%q`, id) }
	script := func(text string) string {
		return itemLine(`"type":"custom_tool_call","name":"exec","call_id":"c","input":%q`, text)
	}
	long := callLine("b", extraArguments+strings.Repeat(" ", 2*scanBytes))
	for name, test := range map[string]struct {
		transcript string
		want       bool
	}{
		"asks":                               {turn + extra, true},
		"does not ask":                       {offer + plain, false},
		"an identical call asks":             {turn + extra + plain, true},
		"an ended call asked":                {offer + extra + output("b") + plain, false},
		"an earlier turn asked":              {offer + extra + turn + plain, false},
		"a name in another case":             {turn + callLine("a", `{"cmd":"make","additional_permissions":{},"Additional_Permissions":null}`), true},
		"only an ended call matches":         {offer + plain + output("a"), true},
		"another command":                    {offer + callLine("a", `{"cmd":"ls"}`), true},
		"an identical call that is too long": {offer + long + plain, true},
		"a script asks":                      {turn + script("tools.exec_command("+extraArguments+")"), true},
		"a script could ask":                 {offer + turn + script("run()"), true},
		"a script beside a call":             {offer + script("run()") + output("c") + plain, true},
		"a script cannot ask":                {turn + script("run()"), false},
		"the user's words":                   {offerLine("user") + turn + script("run()"), false},
	} {
		path := filepath.Join(t.TempDir(), "rollout.jsonl")
		if err := os.WriteFile(path, []byte(test.transcript), 0o600); err != nil {
			t.Fatal(err)
		}
		if got, known := ExtraPermissions(commandHook("Bash", path)); got != test.want || !known {
			t.Errorf("%s: extra = %v, known = %v", name, got, known)
		}
	}
}

func commandHook(tool string, transcript any) []byte {
	payload, _ := json.Marshal(object{
		"hook_event_name": "PermissionRequest", "tool_name": tool, "tool_input": object{"command": "make"}, "transcript_path": transcript,
	})
	return payload
}

// R2562
func TestExtraPermissionsWithoutATranscript(t *testing.T) {
	for _, path := range []any{nil, t.TempDir()} {
		if _, known := ExtraPermissions(commandHook("Bash", path)); known {
			t.Errorf("the transcript %v tells", path)
		}
	}
	truncated := transcript{text: strings.NewReader(""), size: 10}
	if _, known := truncated.extraPermissions("make"); known {
		t.Error("a transcript that cannot be read tells")
	}
	if extra, known := ExtraPermissions(commandHook("apply_patch", nil)); extra || !known {
		t.Error("a patch can ask for extra permissions")
	}
}

func FuzzExtraPermissions(f *testing.F) {
	f.Add(callLine("a", plainArguments), uint32(scanBytes-9))
	f.Fuzz(func(t *testing.T, before string, padding uint32) {
		text := before + "\n" + callLine("b", extraArguments) + strings.Repeat(" ", int(padding%(2*scanBytes)))
		file := transcript{text: strings.NewReader(text), size: int64(len(text))}
		if extra, _ := file.extraPermissions("make"); !extra {
			t.Error("the last call's permissions are missed")
		}
		file = transcript{text: strings.NewReader(before), size: int64(len(before))}
		if _, known := file.extraPermissions("make"); !known {
			t.Error("a whole transcript does not tell")
		}
	})
}
