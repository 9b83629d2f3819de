package otlp

import (
	"strconv"

	"google.golang.org/protobuf/encoding/protowire"
)

// AppendResponse appends the body of a 200. If records were rejected, it
// reports a partial success with the message.
func AppendResponse(dst []byte, signal Signal, encoding Encoding, rejected int, message string) []byte {
	if encoding == JSON {
		o := append(object(dst), '{')
		if rejected > 0 {
			name := [...]string{"rejectedLogRecords", "rejectedSpans", "rejectedDataPoints"}[signal]
			o = o.begin("partialSuccess").text(name, strconv.Itoa(rejected)).text("errorMessage", message).end()
		}
		return o.end()
	}
	if rejected <= 0 {
		return dst
	}
	dst = protowire.AppendTag(dst, 1, protowire.BytesType)
	return protowire.AppendBytes(dst, appendNumberAndText(nil, rejected, message))
}

// AppendStatus appends the body of a refusal with an HTTP status: a
// google.rpc.Status with the corresponding code.
func AppendStatus(dst []byte, encoding Encoding, httpStatus int, message string) []byte {
	code := rpcCode(httpStatus)
	if encoding == JSON {
		return append(object(dst), '{').count("code", int64(code)).text("message", message).end()
	}
	return appendNumberAndText(dst, code, message)
}

// appendNumberAndText appends fields 1 and 2, which a partial success and a
// Status have in common.
func appendNumberAndText(dst []byte, number int, text string) []byte {
	dst = protowire.AppendVarint(protowire.AppendTag(dst, 1, protowire.VarintType), uint64(number))
	return protowire.AppendString(protowire.AppendTag(dst, 2, protowire.BytesType), text)
}

// rpcCode follows google/rpc/code.proto.
func rpcCode(httpStatus int) int {
	switch httpStatus {
	case 400, 415:
		return 3 // INVALID_ARGUMENT
	case 401:
		return 16 // UNAUTHENTICATED
	case 403:
		return 7 // PERMISSION_DENIED
	case 404, 405:
		return 12 // UNIMPLEMENTED
	case 413, 429:
		return 8 // RESOURCE_EXHAUSTED
	case 502, 503, 504:
		return 14 // UNAVAILABLE
	}
	return 2 // UNKNOWN
}
