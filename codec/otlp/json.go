package otlp

import (
	"bytes"
	"encoding/hex"
	"errors"
	"fmt"
	"strconv"

	commonpb "go.opentelemetry.io/proto/otlp/common/v1"
	logspb "go.opentelemetry.io/proto/otlp/logs/v1"
	tracepb "go.opentelemetry.io/proto/otlp/trace/v1"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/codec/rawjson"
)

var (
	errObject  = errors.New("an object is expected")
	errArray   = errors.New("an array is expected")
	errString  = errors.New("a string is expected")
	errNumber  = errors.New("a number is malformed or out of range")
	errBoolean = errors.New("true or false is expected")
	errHex     = errors.New("an id is not hexadecimal")

	tooDeep = fmt.Sprintf("nested deeper than %d (fixed limit)", maxDepth)
)

// jsonNames has each signal's names for the three lists around its records.
var jsonNames = [...]struct{ groups, scopes, records string }{
	Logs:   {"resourceLogs", "scopeLogs", "logRecords"},
	Traces: {"resourceSpans", "scopeSpans", "spans"},
}

// readJSON hands each record of an export to m, with the same fields as
// readProtobuf does.
func readJSON(m *mapper, body []byte) error {
	if err := validateJSON(body); err != nil {
		return err
	}
	m.pause()
	var log logspb.LogRecord
	var span tracepb.Span
	readRecord := func(raw []byte) (err error) {
		var mapped bool
		if m.signal == Logs {
			if err = decodeLog(raw, &log); err == nil {
				m.see(log.Attributes)
				mapped, err = m.log(&log)
			}
		} else if err = decodeSpan(raw, &span); err == nil {
			m.see(span.Attributes)
			mapped, err = m.span(&span)
		}
		m.count(mapped, err)
		return nil
	}
	names := jsonNames[m.signal]
	return m.eachIn(bytes.TrimSpace(body), names.groups, func(group []byte) error {
		m.pause()
		var resource, scopes []byte
		err := eachMember(group, func(name, value []byte) error {
			m.pause()
			switch string(name) {
			case "resource":
				resource = value
			case names.scopes:
				scopes = value
			}
			return nil
		})
		if err != nil {
			return err
		}
		var a []*commonpb.KeyValue
		if resource != nil {
			if err := eachMember(resource, func(name, value []byte) (err error) {
				if string(name) == "attributes" {
					a, err = decodeAttributes(value)
				}
				return err
			}); err != nil {
				return fmt.Errorf("a resource: %w", err)
			}
		}
		m.origin = originOf(a)
		m.producer.resource++
		return eachElement(scopes, func(scope []byte) error {
			m.pause()
			m.scope++
			m.producer.setScope(jsonScopeName(scope))
			return m.eachIn(scope, names.records, readRecord)
		})
	})
}

// jsonScopeName is protobufScopeName for JSON.
func jsonScopeName(list []byte) []byte {
	if name := member(member(list, "scope"), "name"); name != nil {
		return unquoted(name)
	}
	return nil
}

// member returns the value of an object's member, and reads no further. It
// returns nil if the member is absent or null, or if raw is no object.
func member(raw []byte, name string) []byte {
	if len(raw) > 0 && raw[0] == '{' {
		for members := rawjson.LongMembersOf(raw); members.Next(); {
			if members.Value[0] != 'n' && string(unquoted(members.RawName)) == name {
				return members.Value
			}
		}
	}
	return nil
}

func validateJSON(body []byte) error {
	if len(body) > rawjson.MaxTextBytes {
		return errors.New("more than 1 GiB (fixed limit)")
	}
	var s rawjson.Scanner
	s.Reset(body, maxDepth, tooDeep)
	end := s.Value(rawjson.SkipSpace(body, 0), 0)
	if end >= 0 && rawjson.SkipSpace(body, end) < len(body) {
		end = s.Fail(end, "text after the object")
	}
	if end < 0 {
		return fmt.Errorf("%s at byte %d", s.Reason, s.Offset)
	}
	return nil
}

func decodeLog(raw []byte, r *logspb.LogRecord) error {
	r.Reset()
	return eachMember(raw, func(name, value []byte) (err error) {
		switch string(name) {
		case "timeUnixNano":
			r.TimeUnixNano, err = decodeTime(value)
		case "observedTimeUnixNano":
			r.ObservedTimeUnixNano, err = decodeTime(value)
		case "eventName":
			r.EventName, err = decodeString(value)
		case "body":
			r.Body, err = decodeValue(value)
		case "attributes":
			r.Attributes, err = decodeAttributes(value)
		}
		return inMember(name, err)
	})
}

func decodeSpan(raw []byte, s *tracepb.Span) error {
	s.Reset()
	return eachMember(raw, func(name, value []byte) (err error) {
		switch string(name) {
		case "traceId":
			s.TraceId, err = decodeID(value)
		case "spanId":
			s.SpanId, err = decodeID(value)
		case "parentSpanId":
			s.ParentSpanId, err = decodeID(value)
		case "name":
			s.Name, err = decodeString(value)
		case "startTimeUnixNano":
			s.StartTimeUnixNano, err = decodeTime(value)
		case "endTimeUnixNano":
			s.EndTimeUnixNano, err = decodeTime(value)
		case "attributes":
			s.Attributes, err = decodeAttributes(value)
		case "status":
			s.Status, err = decodeStatus(value)
		}
		return inMember(name, err)
	})
}

// inMember adds the name of a known member to its error.
func inMember(name []byte, err error) error {
	if err == nil || err == errAttributes {
		return err
	}
	return fmt.Errorf("%s: %w", name, err)
}

// decodeStatus also takes a code by its name, as protobuf's own JSON has it.
func decodeStatus(raw []byte) (*tracepb.Status, error) {
	status := new(tracepb.Status)
	return status, eachMember(raw, func(name, value []byte) (err error) {
		if string(name) == "code" {
			code, named := tracepb.Status_StatusCode_value[string(unquoted(value))]
			if !named {
				var n int64
				n, err = decodeInteger(value)
				code = int32(n)
			}
			status.Code = tracepb.Status_StatusCode(code)
		}
		return err
	})
}

func decodeAttributes(raw []byte) (list []*commonpb.KeyValue, err error) {
	err = eachElement(raw, func(element []byte) error {
		if len(list) == maxAttributes {
			return errAttributes
		}
		kv := new(commonpb.KeyValue)
		list = append(list, kv)
		return eachMember(element, func(name, value []byte) (err error) {
			switch string(name) {
			case "key":
				kv.Key, err = decodeString(value)
			case "value":
				kv.Value, err = decodeValue(value)
			}
			return err
		})
	})
	return list, err
}

// decodeValue reads an AnyValue. One that is no scalar is left empty.
func decodeValue(raw []byte) (*commonpb.AnyValue, error) {
	v := new(commonpb.AnyValue)
	return v, eachMember(raw, func(name, value []byte) error {
		switch string(name) {
		case "stringValue":
			text, err := decodeString(value)
			v.Value = &commonpb.AnyValue_StringValue{StringValue: text}
			return err
		case "boolValue":
			v.Value = &commonpb.AnyValue_BoolValue{BoolValue: value[0] == 't'}
			if value[0] != 't' && value[0] != 'f' {
				return errBoolean
			}
		case "intValue":
			if n, err := decodeInteger(value); err == nil {
				v.Value = &commonpb.AnyValue_IntValue{IntValue: n}
				break
			}
			fallthrough // JavaScript calls 1e21 an integer
		case "doubleValue":
			n, err := strconv.ParseFloat(string(unquoted(value)), 64)
			if err != nil {
				return errNumber
			}
			v.Value = &commonpb.AnyValue_DoubleValue{DoubleValue: n}
		}
		return nil
	})
}

func decodeString(raw []byte) (string, error) {
	if raw[0] != '"' {
		return "", errString
	}
	return string(unquoted(raw)), nil
}

func decodeID(raw []byte) ([]byte, error) {
	id, err := hex.AppendDecode(nil, unquoted(raw))
	if err != nil || raw[0] != '"' {
		return nil, errHex
	}
	return id, nil
}

// decodeInteger reads a number, with or without quotes.
func decodeInteger(raw []byte) (int64, error) {
	text := unquoted(raw)
	if len(text) > 0 && (text[0] == '-' || rawjson.IsDigit(text[0])) {
		if end, ok := rawjson.NumberEnd(text, 0); ok && end == len(text) {
			if integer, ok := aep.ParseInteger(text); ok {
				if n, ok := integer.Int64(); ok {
					return n, nil
				}
			}
		}
	}
	return 0, errNumber
}

func decodeTime(raw []byte) (uint64, error) {
	n, err := decodeInteger(raw)
	if n < 0 {
		return 0, errNumber
	}
	return uint64(n), err
}

// unquoted returns the content of a string, and any other value as it is.
func unquoted(raw []byte) []byte {
	if raw[0] != '"' {
		return raw
	}
	if raw = raw[1 : len(raw)-1]; bytes.IndexByte(raw, '\\') >= 0 {
		return rawjson.AppendUnescaped(make([]byte, 0, len(raw)), raw)
	}
	return raw
}

// eachMember visits the members of an object that are not null.
func eachMember(raw []byte, visit func(name, value []byte) error) error {
	if raw[0] != '{' {
		return errObject
	}
	for members := rawjson.LongMembersOf(raw); members.Next(); {
		if members.Value[0] != 'n' {
			if err := visit(unquoted(members.RawName), members.Value); err != nil {
				return err
			}
		}
	}
	return nil
}

// eachElement visits the elements of an array. Nil is an absent one.
func eachElement(raw []byte, visit func([]byte) error) error {
	if raw == nil {
		return nil
	}
	if raw[0] != '[' {
		return errArray
	}
	for elements := rawjson.LongElementsOf(raw); elements.Next(); {
		if err := visit(elements.Value); err != nil {
			return err
		}
	}
	return nil
}

// eachIn visits the elements of the array that is an object's member list.
func (m *mapper) eachIn(raw []byte, list string, visit func([]byte) error) error {
	return eachMember(raw, func(name, value []byte) error {
		m.pause()
		if string(name) != list {
			return nil
		}
		return inMember(name, eachElement(value, visit))
	})
}
