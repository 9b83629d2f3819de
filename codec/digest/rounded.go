package digest

import (
	"bytes"
	"encoding/json/jsontext"
	"strconv"
	"strings"
)

// RoundedNumber returns the first number in a JSON text that has another value in the canonical
// form, such as most integers of 19 digits, or "". Texts that differ in such a number can have one digest.
func RoundedNumber(text []byte) string {
	in := jsontext.NewDecoder(bytes.NewBuffer(text))
	for {
		token, err := in.ReadToken()
		if err != nil {
			return ""
		}
		if token.Kind() != '0' {
			continue
		}
		// No other power of ten is as near, so equal digits mean an equal value.
		f, err := strconv.ParseFloat(token.String(), 64)
		if err != nil || digitsOf(token.String()) != digitsOf(strconv.FormatFloat(f, 'e', -1, 64)) {
			return token.String()
		}
	}
}

// digitsOf returns a number's significant digits.
func digitsOf(number string) string {
	mantissa, _, _ := strings.Cut(strings.ToLower(number), "e")
	return strings.Trim(strings.Replace(mantissa, ".", "", 1), "-0")
}
