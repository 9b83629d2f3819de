package relaytest

import (
	"fmt"
	"strings"
)

// Planted is the content of a ChatSpan, which the relay must neither store nor log.
const Planted = "planted-prompt"

// ChatSpan returns an OTLP/JSON span of a model request that used one input token. id
// is positive.
func ChatSpan(session string, id int) string {
	return fmt.Sprintf(`{"traceId":"%032x","spanId":"%016x","name":"chat m","startTimeUnixNano":"1767225600000000000",`+
		`"endTimeUnixNano":"1767225601000000000","attributes":[`+
		`{"key":"gen_ai.operation.name","value":{"stringValue":"chat"}},`+
		`{"key":"gen_ai.conversation.id","value":{"stringValue":%q}},`+
		`{"key":"gen_ai.input.messages","value":{"stringValue":%q}},`+
		`{"key":"gen_ai.usage.input_tokens","value":{"intValue":"1"}}]}`, 1, id, session, Planted)
}

// Traces returns the body of an OTLP/JSON export of spans.
func Traces(spans ...string) string {
	return `{"resourceSpans":[{"resource":{"attributes":[{"key":"service.name","value":{"stringValue":"test"}}]},` +
		`"scopeSpans":[{"spans":[` + strings.Join(spans, ",") + `]}]}]}`
}
