package otlpload

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"strings"
)

const (
	// exportSpans is the default batch of the OpenTelemetry SDKs.
	exportSpans = 512
	// These stand for a trace id and a session in a template. Each has 16 bytes.
	traceMark, sessionMark = "TTTTTTTTTTTTTTTT", "SSSSSSSSSSSSSSSS"
)

// field is a field of a message, in protobuf and in JSON.
type field struct{ binary, json string }

func delimited(number uint64, content string) string {
	return string(binary.AppendUvarint(binary.AppendUvarint(nil, number<<3|2), uint64(len(content)))) + content
}

func text(number uint64, name, value string) field {
	return field{delimited(number, value), fmt.Sprintf("%q:%q", name, value)}
}

func id(number uint64, name, value string) field {
	return field{delimited(number, value), fmt.Sprintf(`%q:"%x"`, name, value)}
}

func nanos(number byte, name string, value uint64) field {
	return field{string(binary.LittleEndian.AppendUint64([]byte{number<<3 | 1}, value)), fmt.Sprintf(`%q:"%d"`, name, value)}
}

func message(fields ...field) (m field) {
	for _, f := range fields {
		m = field{m.binary + f.binary, m.json + "," + f.json}
	}
	return field{m.binary, "{" + m.json[1:] + "}"}
}

func nested(number uint64, name string, m field) field {
	return field{delimited(number, m.binary), fmt.Sprintf("%q:%s", name, m.json)}
}

func repeated(number uint64, name string, messages ...field) field {
	var encoded, elements []string
	for _, m := range messages {
		encoded, elements = append(encoded, delimited(number, m.binary)), append(elements, m.json)
	}
	return field{strings.Join(encoded, ""), fmt.Sprintf("%q:[%s]", name, strings.Join(elements, ","))}
}

// attributes takes keys, each followed by a string or an int.
func attributes(number uint64, pairs ...any) field {
	var list []field
	for i := 0; i < len(pairs); i += 2 {
		value := text(1, "stringValue", fmt.Sprint(pairs[i+1]))
		if n, ok := pairs[i+1].(int); ok {
			value = field{string(binary.AppendUvarint([]byte{3 << 3}, uint64(n))), fmt.Sprintf(`"intValue":"%d"`, n)}
		}
		list = append(list, message(text(1, "key", pairs[i].(string)), nested(2, "value", message(value))))
	}
	return repeated(number, "attributes", list...)
}

// template returns an export in which one span in every is a model request or a tool
// call. The others are a program's internals.
func template(every int) field {
	content, spans := strings.Repeat("content ", 64), make([]field, exportSpans)
	for i := range spans {
		name, attrs := "poll_stream", attributes(9, "code.file.path", "core/src/client/stream.rs", "code.module.name", "core::client::stream",
			"code.line.number", 412, "thread.id", 7, "thread.name", "runtime-worker", "busy_ns", 48_000, "idle_ns", 910_000)
		switch i % (2 * every) {
		case 0:
			name, attrs = "chat model", attributes(9, "gen_ai.operation.name", "chat", "gen_ai.conversation.id", sessionMark,
				"gen_ai.request.model", "model", "gen_ai.usage.input_tokens", 12_000, "gen_ai.usage.output_tokens", 300, "gen_ai.input.messages", content)
		case every:
			name, attrs = "execute_tool shell", attributes(9, "gen_ai.operation.name", "execute_tool", "gen_ai.conversation.id", sessionMark,
				"gen_ai.tool.name", "shell", "gen_ai.tool.call.arguments", content)
		}
		start := uint64(1_767_225_600_000+i) * 1e6
		spans[i] = message(id(1, "traceId", traceMark), id(2, "spanId", fmt.Sprintf("%08d", i)), text(5, "name", name),
			nanos(7, "startTimeUnixNano", start), nanos(8, "endTimeUnixNano", start+1e6), attrs)
	}
	return message(repeated(1, "resourceSpans", message(
		nested(1, "resource", message(attributes(1, "service.name", "bench"))),
		repeated(2, "scopeSpans", message(repeated(2, "spans", spans...))))))
}

// exportOf returns the nth export of a template. It has ids of its own, and one of 100
// sessions.
func exportOf(template field, json bool, n int64) []byte {
	body := template.binary
	mark := traceMark
	trace := fmt.Sprintf("%016d", n)
	if json {
		body = template.json
		mark = hex.EncodeToString([]byte(mark))
		trace = hex.EncodeToString([]byte(trace))
	}
	return bytes.ReplaceAll([]byte(strings.ReplaceAll(body, mark, trace)), []byte(sessionMark), fmt.Appendf(nil, "%016d", n%100))
}
