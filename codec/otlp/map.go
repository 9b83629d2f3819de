package otlp

// Map decodes an uncompressed export and maps its records. The error says that
// the body is not OTLP, and never quotes it. Body is borrowed until return.
func Map(signal Signal, encoding Encoding, body []byte) (Result, error) {
	return Result{}, nil
}
