package aep

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/codec/approval"
	"github.com/sluice-relay/sluice/codec/form"
)

const refundForm = `{"kind":"form","prompt":"Refund?","context":{"defaults":{"euros":77}},"fields":[` +
	`{"id":"euros","type":"number","label":"Euros","min":1,"max":120,"required":true},` +
	`{"id":"note","type":"string","required":true},{"id":"mail","type":"boolean","required":true}]}`

func askedForm(t testing.TB, data string) *Asked {
	fields, err := form.Parse([]byte(data))
	if err != nil {
		t.Fatal(err)
	}
	q := &Asked{Kind: "form", Form: fields, Options: []string{"allow", "deny"}, Refusal: "deny", DigestOptional: true}
	q.Published([]byte(askedHead + `"data":` + data + `}`))
	return q
}

func checkAnswer(q *Asked, answer string) (Answer, error) {
	return q.Check([]byte(`{"data":{"answer":`+answer+`}}`), "", NoCeiling)
}

// Covers R5090.
func TestAskedFormHasOnlyFieldsThatCanBeChecked(t *testing.T) {
	f := func(fields, defaults string, isValid bool) {
		t.Helper()
		fields = strings.ReplaceAll(fields, "}", `,"required":true}`)
		if _, err := form.Parse([]byte(`{"fields":[` + fields + `],"context":{"defaults":` + defaults + `}}`)); (err == nil) != isValid {
			t.Errorf("%s with %s: %v", fields, defaults, err)
		}
	}
	const number = `{"id":"a","type":"number","min":1,"max":1}`
	f(number, `{"a":1}`, true)
	for _, defaults := range []string{`{"a":2}`, `{"a":"1"}`, `{"a":null}`, `{"b":1}`, `[]`} {
		f(number, defaults, false)
	}
	for _, fields := range []string{
		``, `null`, number + "," + number, `{"type":"string"}`, `{"id":"a","type":"select"}`, `{"id":"a","type":"string","max":3}`,
		`{"id":"a","type":"string","pattern":"x"}`, `{"id":"a","type":"number","min":2,"max":1}`, `{"id":"a","type":"number","max":"1"}`,
		`{"id":"a","type":"number","Max":1}`, `{"id":"a","type":"number","min":1e300}`, `{"id":"a","type":"number","max":1e999}`,
	} {
		f(fields, `{}`, false)
	}
	many := number
	for i := range form.MaxFields {
		f(many, `{}`, true)
		many += fmt.Sprintf(`,{"id":"%d","type":"boolean"}`, i)
	}
	f(many, `{}`, false)
	if _, err := form.Parse([]byte(`{"fields":[{"id":"a","type":"string"}]}`)); err == nil {
		t.Error("an optional field is accepted")
	}
}

// Covers R5091.
func TestAskedFormTakesOnlyFittingValues(t *testing.T) {
	q := askedForm(t, refundForm)
	values := func(euros, note, mail string) string {
		return fmt.Sprintf(`"values":{"euros":%s,"note":%s,"mail":%s}`, euros, note, mail)
	}
	f := func(members, want string) {
		t.Helper()
		a, err := checkAnswer(q, "{"+members+"}")
		got := fmt.Sprintf("%s:%s:%d", a.Option, a.Text, len(a.Values))
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, want) || strings.Contains(got, "SECRET") || strings.Contains(got, "77") {
			t.Errorf("%.200s gives %s, want %s", members, got, want)
		}
	}
	longest := strings.Repeat("é", form.MaxStringBytes/2)
	fitting := values("80.5", `"SECRET"`, "false")
	f(fitting, "allow::3")
	f(fitting+`,"option":"allow","text":" "`, "allow::3")
	f(values("1", `"`+longest+`"`, "true"), "allow::3")
	f(values("1.2e2", `"x"`, "true"), "allow::3")
	for _, euros := range []string{"0.99", "120.01", "177", `"80"`, "null", "true", "[80]", "1e999"} {
		f(values(euros, `"x"`, "true"), `field "euros" must be a number from 1 to 120`)
	}
	for _, note := range []string{`""`, `" \n\ufeff\u001c"`, `"x` + longest + `"`, `"\ud800"`, "1", "true"} {
		f(values("80", note, "true"), `field "note" must be a string`)
	}
	for _, mail := range []string{`"true"`, "0", "null"} {
		f(values("80", `"x"`, mail), `field "mail" must be true or false`)
	}
	for _, members := range []string{``, `"option":"allow"`, `"text":"allow"`, `"values":{}`, `"values":{"note":"x","mail":true}`} {
		f(members, `field "euros"`)
	}
	f(values("80", `"x"`, `true,"SECRET":1`), "not the id of a field")
	f(values("80", `"x"`, `true,"euros":80`), "repeated")
	f(fitting+`,"text":"allow"`, approval.ErrAllowWithText.Error())
	f(fitting+`,"option":"allow","text":"only today"`, approval.ErrAllowWithText.Error())
	f(fitting+`,"option":"deny"`, "a Deny takes no values")
	f(fitting+`,"option":"later"`, "answer with values")
	f(`"option":"deny","text":"no"`, "deny:no:0")
	f(`"text":"80"`, "deny:80:0")

	q.DigestOptional = false
	f(fitting, approval.ErrDigestMissing.Error())
	f(`"option":"deny"`, "deny::0")
	if _, err := q.Check([]byte(`{"data":{"answer":{`+fitting+`}}}`), "", CeilingAt(LevelMetadata)); !errors.Is(err, approval.ErrTextWithheld) {
		t.Errorf("under a ceiling: %v", err)
	}

	q = askedForm(t, `{"fields":[{"id":"n","type":"number","max":1e300,"required":true}]}`)
	f(`"values":{"n":-9007199254740991}`, "allow::1")
	f(`"values":{"n":9007199254740993}`, "to 9007199254740991")
	f(`"values":{"n":-9007199254740993}`, "from -9007199254740991")
}

// Whatever is allowed has a value of each field's type, within its bounds, for another decoder too.
func FuzzForm(f *testing.F) {
	f.Add(refundForm, `{"values":{"euros":80,"note":"x","mail":true}}`)
	f.Add(refundForm, `{"text":"allow"}`)
	f.Fuzz(func(t *testing.T, data, answer string) {
		fields, err := form.Parse([]byte(data))
		if err != nil {
			return
		}
		a, err := checkAnswer(askedForm(t, data), answer)
		if err != nil || (a.Option == "deny" && len(a.Values) == 0) {
			return
		}
		if a.Option != "allow" || a.Text != "" || len(a.Values) != len(fields) {
			t.Fatalf("accepted %+v", a)
		}
		for _, field := range fields {
			var value any
			_ = json.Unmarshal(a.Values[field.ID], &value) // nil has no field's type
			n, _ := value.(float64)
			isOutside := (field.Min != nil && n < *field.Min) || (field.Max != nil && n > *field.Max)
			goType := map[string]string{"number": "float64", "string": "string", "boolean": "bool"}[field.Type]
			if isOutside || fmt.Sprintf("%T", value) != goType {
				t.Fatalf("accepted %v for %+v", value, field)
			}
		}
	})
}
