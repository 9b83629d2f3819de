package aep

import "testing"

// Covers R398.
func TestAuditCopyLacksWhatWasTyped(t *testing.T) {
	f := func(typ, data, want string) {
		t.Helper()
		head := `{"aep":"0.1","id":"c","type":"` + typ + `","time":"2026-01-01T00:00:00Z",` +
			`"source":"urn:test","agent":"a","session":"s","subject":"q","capture":"full"`
		command, err := parseEvent([]byte(head + data + "}"))
		if err != nil {
			t.Fatal(err)
		}
		if got := string(new(Scanner).AuditCopy(command).Text()); got != head+want+"}" {
			t.Errorf("%s: the copy is %s", data, got)
		}
	}
	const respond = "control.attention.respond"
	f(respond, `,"data":{"answer":{"text":"no","option":"deny"},"sluicedigests":["d"]}`, `,"data":{"answer":{"option":"deny"},"sluicedigests":["d"]}`)
	f(respond, `,"data":{"answer":{"values":{"a":"x","b":1234567890123456789,"c":true,"d":["x"],"e":{"f":"x"}}}}`,
		`,"data":{"answer":{"values":{"c":true}}}`)
	f(respond, `,"data":{"answer":{"values":{"pin":4711,"c":false,"d":-1.5e3}}}`, `,"data":{"answer":{"values":{"c":false}}}`)
	f(respond, `,"data":{"answer":{"values":["x"]}}`, `,"data":{"answer":{}}`)
	f(respond, `,"data":{"answer":{"text":"x","t\u0065xt":"x"},"\u0061nswer":{"text":"x"}}`, `,"data":{"answer":{},"\u0061nswer":{}}`)
	for _, data := range []string{``, `,"data":{"answer":7}`, `,"data": {"answer": {"option":"allow", "values":{"b": true}}}`} {
		f(respond, data, data)
	}
	const other = `,"data":{"answer":{"text":"x"}}`
	f("x.acme.control.ask", other, other)
}
