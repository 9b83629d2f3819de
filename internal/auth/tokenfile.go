package auth

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strconv"
	"strings"

	"github.com/sluice-relay/sluice/internal/lib/textfile"
	"github.com/sluice-relay/sluice/internal/lib/watch"
)

// Limits of a token file. A longer token would not fit in a request head. The
// file size allows for as much comment as token text.
const (
	MaxFileTokens     = 1000
	MaxFileTokenBytes = 4 << 10
	maxTokenFileBytes = watch.MaxBytes
)

// Causes of a [TokenFileError].
var (
	ErrTokenFileKind  = watch.ErrKind
	ErrTokenFileSize  = watch.ErrSize
	ErrTokenFileEmpty = errors.New("contains no token")
	ErrTokenFileCount = fmt.Errorf("more than %d tokens (fixed limit)", MaxFileTokens)
	ErrTokenLength    = fmt.Errorf("the token is longer than %d bytes (fixed limit)", MaxFileTokenBytes)
	ErrTokenText      = errors.New("the token must be visible ASCII without spaces")
	ErrTokenFileMode  = errors.New("the file's mode lets other users read or change it")
)

// TokenFileError says what is wrong with a token file or an access file. It
// never holds a token (R15).
type TokenFileError struct {
	Path string
	Line int // counts from 1; 0 when it is not about one line
	Err  error
}

// Error implements error with one line: the path, the line and what is wrong.
func (e *TokenFileError) Error() string {
	if e.Line == 0 {
		return strconv.Quote(e.Path) + ": " + e.Err.Error()
	}
	return strconv.Quote(e.Path) + " line " + strconv.Itoa(e.Line) + ": " + e.Err.Error()
}

// Unwrap returns the cause.
func (e *TokenFileError) Unwrap() error { return e.Err }

// ReadTokenFile reads one token per line, trimmed by [CleanSecret], and skips
// blank lines and lines that start with #. A file without tokens is an error,
// because it would silently turn authentication off. The file must be regular:
// a pipe cannot be reread and might never end. The error is a
// [*TokenFileError]. Loops must not call it.
func ReadTokenFile(path string) ([]string, error) {
	text, err := readFile(path)
	if err != nil {
		return nil, err
	}
	return ReadTokens(path, bytes.NewReader(text))
}

// readFile reads a regular file. The error is a [*TokenFileError].
func readFile(path string) ([]byte, error) {
	text, err := watch.Read(path)
	if err != nil {
		return nil, &TokenFileError{Path: path, Err: err}
	}
	return text, nil
}

// ReadTokens reads the format of [ReadTokenFile] from r. Errors refer to the
// input as name.
func ReadTokens(name string, r io.Reader) ([]string, error) {
	tokens, line, err := parseTokens(r)
	if err != nil {
		return nil, &TokenFileError{Path: name, Line: line, Err: bare(err)}
	}
	return tokens, nil
}

// ReadClientTokenFile is [ReadTokenFile] for the file of [ReadClientTokens].
func ReadClientTokenFile(path string) ([]string, error) {
	text, err := readFile(path)
	if err != nil {
		return nil, err
	}
	return ReadClientTokens(path, bytes.NewReader(text))
}

// ReadClientTokens is [ReadTokens] for a client, whose file may instead be a message
// with an invitation. It returns that invitation as the only token (R1537).
func ReadClientTokens(name string, r io.Reader) ([]string, error) {
	var text bytes.Buffer
	tokens, err := ReadTokens(name, io.TeeReader(r, &text))
	if err == nil && !HasInvitation(tokens[0]) && !strings.HasPrefix(tokens[0], "```") {
		return tokens, nil
	}
	if errors.Is(err, ErrTokenFileEmpty) || errors.Is(err, ErrTokenFileSize) {
		return nil, err
	}
	if err != nil {
		_, _ = io.CopyN(&text, r, maxTokenFileBytes) // err stands unless an invitation follows
	}
	invitation, fault := ParseInvitation(string(textfile.Decode(text.Bytes())))
	switch {
	case errors.Is(fault, ErrNotInvitation):
		return tokens, err
	case fault != nil:
		return nil, &TokenFileError{Path: name, Err: fault}
	}
	return []string{invitation.Encode()}, nil
}

// EndsInsideLine reports whether the last line of text is unterminated, and only
// the start of a line of previous. The start of a token would pass for a token.
func EndsInsideLine(text, previous []byte) (inside bool) {
	text = textfile.Decode(text)
	last := bytes.TrimSpace(text[bytes.LastIndexByte(text, '\n')+1:])
	if len(last) == 0 {
		return false
	}
	for line := range bytes.Lines(textfile.Decode(previous)) {
		rest, isPrefix := bytes.CutPrefix(bytes.TrimSpace(line), last)
		if isPrefix && len(rest) == 0 {
			return false
		}
		inside = inside || isPrefix
	}
	return inside
}

// TokenFileWarning returns a [*TokenFileError] if other users can read or write
// the file, and nil if it is private or missing. This is only a warning: in a
// container the operator may not control the mode, and there may be no other
// users. Loops must not call it.
func TokenFileWarning(path string) error {
	return modeWarning(path, othersRead|othersWrite)
}

// AccessFileWarning is [TokenFileWarning] for an access file, which others may
// read if it has only digests of tokens.
func AccessFileWarning(path string) error {
	if access, err := ReadAccessFile(path); err == nil && !access.clearTokens {
		return modeWarning(path, othersWrite)
	}
	return TokenFileWarning(path)
}

// Permission bits. The group may read, but not write.
const othersRead, othersWrite = 0o004, 0o022

func modeWarning(path string, unwanted fs.FileMode) error {
	info, err := os.Stat(path)
	if err != nil || info.Mode().Perm()&unwanted == 0 {
		return nil
	}
	return &TokenFileError{Path: path, Err: fmt.Errorf("%w: %04o", ErrTokenFileMode, info.Mode().Perm())}
}

// bare strips the path from an os error, because [TokenFileError] adds it.
func bare(err error) error {
	if withPath, ok := errors.AsType[*fs.PathError](err); ok {
		return withPath.Err
	}
	return err
}

// parseTokens parses the format of [ReadTokenFile]. On error, line is the
// offending line, or 0.
func parseTokens(r io.Reader) (tokens []string, line int, err error) {
	limited := &io.LimitedReader{R: r, N: maxTokenFileBytes + 1}
	lines := bufio.NewReader(textfile.NewReader(limited))
	for line = 1; err == nil; line++ {
		var text string
		text, err = lines.ReadString('\n')
		if err != nil && err != io.EOF {
			return nil, 0, err
		}
		if limited.N == 0 {
			return nil, 0, ErrTokenFileSize
		}
		token := trimSecret(text)
		switch wrong := checkToken(token); {
		case len(token) == 0 || token[0] == '#':
			continue
		case errors.Is(wrong, ErrTokenText):
			return nil, line, NameEncoding([]byte(text), fmt.Errorf("%w, and the file must not mix UTF-8 and UTF-16", wrong))
		case wrong != nil:
			return nil, line, wrong
		case len(tokens) == MaxFileTokens:
			return nil, line, ErrTokenFileCount
		}
		tokens = append(tokens, token)
	}
	if len(tokens) == 0 {
		return nil, 0, ErrTokenFileEmpty
	}
	return tokens, 0, nil
}

// checkToken fails for a token that a client could not send in a header.
func checkToken(token string) error {
	switch {
	case strings.ContainsFunc(token, func(c rune) bool { return c <= ' ' || c >= 0x7f }):
		return ErrTokenText
	case len(token) > MaxFileTokenBytes: // second, because lines in another encoding read as one
		return ErrTokenLength
	}
	return nil
}
