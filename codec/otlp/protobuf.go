package otlp

import (
	"errors"
	"fmt"
	"unicode/utf8"

	logspb "go.opentelemetry.io/proto/otlp/logs/v1"
	resourcepb "go.opentelemetry.io/proto/otlp/resource/v1"
	tracepb "go.opentelemetry.io/proto/otlp/trace/v1"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
)

var errWire = errors.New("a field is malformed or cut short")

// A shape says, by field number, how to treat the fields of a message before it
// is unmarshalled. Those that it leaves out are skipped unread. What remains has
// a fixed depth and one bounded list.
type shape [16]uint8

const (
	plainField     = iota + 1
	textField      // kept if it is UTF-8
	valueField     // an AnyValue, kept if it is a scalar
	attributeField // a KeyValue, kept if its value is
	statusField    // a Status, kept without its message
)

var (
	resourceShape = shape{1: attributeField}
	logShape      = shape{1: plainField, 5: valueField, 6: attributeField, 11: plainField, 12: textField}
	spanShape     = shape{
		1: plainField, 2: plainField, 4: plainField, 5: textField,
		7: plainField, 8: plainField, 9: attributeField, 15: statusField,
	}
	statusShape = shape{3: plainField}
)

// protobufReader holds the messages that each record reuses.
type protobufReader struct {
	*mapper
	pruned     []byte
	resource   resourcepb.Resource
	logRecord  logspb.LogRecord
	spanRecord tracepb.Span
}

// readProtobuf hands each record of an export to m. Logs and traces number the
// fields around their records alike.
func readProtobuf(m *mapper, body []byte) error {
	r := &protobufReader{mapper: m}
	return eachMessage(body, 1, func(group []byte) error {
		m.pause()
		m.origin = noOrigin
		m.producer.resource++
		if err := eachMessage(group, 1, r.readResource); err != nil {
			return err
		}
		return eachMessage(group, 2, func(scope []byte) error {
			m.pause()
			m.scope++
			m.producer.setScope(protobufScopeName(scope))
			return eachMessage(scope, 2, r.readRecord)
		})
	})
}

// protobufScopeName returns the name of a list's scope. A malformed scope is no
// reason to refuse the list's records.
func protobufScopeName(list []byte) (name []byte) {
	_ = eachMessage(list, 1, func(scope []byte) error {
		return eachMessage(scope, 1, func(text []byte) error {
			name = text
			return nil
		})
	})
	return name
}

func (r *protobufReader) readResource(message []byte) error {
	if err := r.unmarshal(message, &resourceShape, &r.resource); err != nil {
		return fmt.Errorf("a resource: %w", err)
	}
	r.origin = originOf(r.resource.Attributes)
	return nil
}

func (r *protobufReader) readRecord(message []byte) error {
	var mapped bool
	var err error
	if r.signal == Logs {
		if err = r.unmarshal(message, &logShape, &r.logRecord); err == nil {
			r.see(r.logRecord.Attributes)
			mapped, err = r.log(&r.logRecord)
		}
	} else if err = r.unmarshal(message, &spanShape, &r.spanRecord); err == nil {
		r.see(r.spanRecord.Attributes)
		mapped, err = r.span(&r.spanRecord)
	}
	r.count(mapped, err)
	return nil
}

func (r *protobufReader) unmarshal(message []byte, s *shape, into proto.Message) (err error) {
	if r.pruned, err = s.prune(r.pruned[:0], message); err != nil {
		return err
	}
	if (proto.UnmarshalOptions{DiscardUnknown: true}).Unmarshal(r.pruned, into) != nil {
		return errWire
	}
	return nil
}

// prune appends the fields of a message that the shape keeps.
func (s *shape) prune(dst, message []byte) ([]byte, error) {
	count := 0
	for len(message) > 0 {
		f, err := cutField(&message)
		if err != nil {
			return dst, err
		}
		if int(f.number) >= len(s) {
			continue
		}
		keep := false
		switch s[f.number] {
		case plainField:
			keep = true
		case textField:
			keep = utf8.Valid(f.content)
		case valueField:
			keep, err = isScalar(f.content)
		case attributeField:
			count++
			if count > maxAttributes {
				return dst, errAttributes
			}
			keep = true
			err = eachMessage(f.content, 2, func(value []byte) error {
				scalar, err := isScalar(value)
				keep = keep && scalar
				return err
			})
		case statusField:
			var code []byte
			code, err = statusShape.prune(nil, f.content)
			dst = protowire.AppendBytes(protowire.AppendTag(dst, f.number, protowire.BytesType), code)
		}
		if err != nil {
			return dst, err
		}
		if keep {
			dst = append(dst, f.whole...)
		}
	}
	return dst, nil
}

// isScalar reports whether an AnyValue is a string, a boolean or a number. A
// prompt that was cut inside a character is no string, and does not cost its
// record.
func isScalar(value []byte) (bool, error) {
	for len(value) > 0 {
		f, err := cutField(&value)
		if err != nil {
			return false, err
		}
		isListOrBytes := f.number >= 5 && f.number <= 7 // array_value, kvlist_value, bytes_value
		isInvalidText := f.number == 1 && !utf8.Valid(f.content)
		if isListOrBytes || isInvalidText {
			return false, nil
		}
	}
	return true, nil
}

// field is one field of a message.
type field struct {
	number    protowire.Number
	delimited bool
	content   []byte // if delimited
	whole     []byte // with its tag
}

// cutField removes the first field from a message. It refuses groups, which
// nest without a length and which proto3 does not have.
func cutField(message *[]byte) (field, error) {
	b := *message
	number, wireType, n := protowire.ConsumeTag(b)
	if n < 0 || wireType == protowire.StartGroupType {
		return field{}, errWire
	}
	f := field{number: number, delimited: wireType == protowire.BytesType}
	var length int
	if f.delimited {
		f.content, length = protowire.ConsumeBytes(b[n:])
	} else {
		length = protowire.ConsumeFieldValue(number, wireType, b[n:])
	}
	if length < 0 {
		return field{}, errWire
	}
	f.whole, *message = b[:n+length], b[n+length:]
	return f, nil
}

// eachMessage visits the embedded messages with one field number.
func eachMessage(message []byte, number protowire.Number, visit func([]byte) error) error {
	for len(message) > 0 {
		f, err := cutField(&message)
		if err == nil && f.number == number {
			err = errWire
			if f.delimited {
				err = visit(f.content)
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}
