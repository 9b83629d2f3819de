package auth

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"unicode"

	"github.com/sluice-relay/sluice/codec/rawjson"
)

// byteOrderMark is what some editors write at the start of a UTF-8 file.
const byteOrderMark = "\uFEFF"

// Errors of [CleanSecret]. They never contain the secret.
var (
	ErrSecretBlank   = errors.New("the value is only white space")
	ErrSecretControl = errors.New("the value contains a control character, such as a line break")
)

// CleanSecret returns a secret without a byte order mark and surrounding white
// space. An empty text means "unset" and stays empty. White space alone is an
// error, because treating it as unset would silently turn authentication off.
func CleanSecret(text string) (string, error) {
	secret := trimSecret(text)
	switch {
	case secret == "" && text != "":
		return "", ErrSecretBlank
	case strings.ContainsFunc(secret, unicode.IsControl):
		return "", NameEncoding([]byte(text), ErrSecretControl)
	}
	return secret, nil
}

func trimSecret(text string) string {
	return strings.TrimSpace(strings.TrimPrefix(text, byteOrderMark))
}

// NameEncoding returns err, which is about text. If text is UTF-16 or has a
// misplaced byte order mark, the error says so first, because editors show neither.
func NameEncoding(text []byte, err error) error {
	if name := rawjson.ForeignEncoding(text); name != "" {
		return fmt.Errorf("the text is %s, so save it as UTF-8: %w", name, err)
	}
	if bytes.Contains(bytes.TrimPrefix(text, []byte(byteOrderMark)), []byte(byteOrderMark)) {
		return fmt.Errorf("%s: %w", rawjson.ByteOrderMarkFault, err)
	}
	return err
}
