package client

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"encoding/json"
	"io"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"time"
)

const (
	defaultAddress   = "http://127.0.0.1:8787"
	invitationPrefix = "sluice_invitation_"
	maxFileBytes     = 4 << 20
)

// login is a saved login (R1300), an invitation (R1320), or a lone token in both roles.
type login struct {
	URL          string `json:"url"`
	Token        string `json:"token"`
	AdapterToken string `json:"adapter_token"`
	CAFile       string `json:"ca_file"`
	Up           bool   `json:"up"`
}

// normalAddress returns the one spelling of an address, and whether a saved token
// may go there (R1303). Its errors quote nothing, because it may hold a secret.
func normalAddress(address string) (normal string, secure bool, err error) {
	if hasInvitation(address) {
		return "", false, usage("the address is an invitation: pass it as the token")
	}
	if !strings.Contains(address, "://") && !strings.HasPrefix(address, "unix:") {
		address = "http://" + address
	}
	u, err := url.Parse(address)
	if err != nil || u.Hostname() == "" || u.User != nil || strings.ContainsAny(address, "?#") {
		return "", false, usage("the address must be like https://relay.example.com, without user, query or fragment")
	}
	defaultPort, known := map[string]string{"http": ":80", "https": ":443"}[u.Scheme]
	if !known {
		return "", false, usage("the address must start with http:// or https://")
	}
	u.Host = strings.TrimSuffix(strings.ToLower(u.Host), defaultPort)
	secure = u.Scheme == "https" || u.Hostname() == "localhost" || net.ParseIP(u.Hostname()).IsLoopback()
	return strings.TrimRight(u.String(), "/"), secure, nil
}

// loginOf returns the login that a token or an invitation stands for. Address is
// empty or normal, and an invitation must be for it (R1536).
func loginOf(token, address string) (login, error) {
	if !hasInvitation(token) {
		token = strings.TrimSpace(token)
		if !isToken(token) {
			return login{}, usage("a token must be visible ASCII without spaces")
		}
		return login{URL: address, Token: token, AdapterToken: token}, nil
	}
	for _, encoded := range strings.Split(onlyBase64URL(token), invitationPrefix)[1:] {
		// Only the object's end tells where the words after an invitation begin.
		decoded, _ := base64.RawURLEncoding.DecodeString(encoded) // only a spare last character fails
		var l login
		if json.NewDecoder(bytes.NewReader(decoded)).Decode(&l) != nil || !isToken(l.Token) || !isToken(l.AdapterToken) {
			continue
		}
		own, secure, _ := normalAddress(l.URL)
		switch {
		case !secure:
			return login{}, usage("the invitation's address must be https or loopback")
		case address != "" && address != own:
			return login{}, usage("the invitation is for %s, not for %s; nothing was sent", own, address)
		}
		return login{URL: own, Token: l.Token, AdapterToken: l.AdapterToken}, nil
	}
	return login{}, usage("the invitation is incomplete or damaged; copy the whole line")
}

func isToken(s string) bool {
	return s != "" && !strings.ContainsFunc(s, func(r rune) bool { return r <= ' ' || r > '~' })
}

func hasInvitation(text string) bool { return strings.Contains(onlyBase64URL(text), invitationPrefix) }

// onlyBase64URL removes what mail and chat add when they wrap or quote an invitation.
func onlyBase64URL(text string) string {
	return strings.Map(func(r rune) rune {
		if strings.ContainsRune("-_0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ", r) {
			return r
		}
		return -1
	}, text)
}

// savedLogin returns the login for a normal address, or the default login if the
// address is empty. It returns the zero login if there is none.
func savedLogin(address string) (login, error) {
	state := os.Getenv("XDG_STATE_HOME")
	if !filepath.IsAbs(state) {
		state = filepath.Join(os.Getenv("HOME"), ".local", "state")
		if runtime.GOOS == "windows" {
			state = os.Getenv("LOCALAPPDATA")
		}
	}
	path := filepath.Join(state, "sluice", "logins.json")
	if _, err := os.Stat(path); err != nil || !filepath.IsAbs(state) {
		return login{}, nil // a service may have no home, or may not enter it
	}
	text, err := readFile(path)
	if err != nil {
		return login{}, err
	}
	var file struct {
		Version int     `json:"version"`
		Logins  []login `json:"logins"`
	}
	if json.Unmarshal(text, &file) != nil || file.Version != 1 {
		return login{}, usage("%s is not a file of logins of version 1", path)
	}
	var found login
	for _, l := range file.Logins {
		if normal, secure, _ := normalAddress(l.URL); !secure || normal != l.URL {
			return login{}, usage(`%s has an address that "sluice login" does not save`, path)
		}
		if address == "" || address == l.URL {
			found = cmp.Or(found, l)
		}
	}
	return found, nil
}

// readTokenFile returns a file's first token, or all its text if it is a message
// with an invitation (R1537). It returns "" if the file has neither.
func readTokenFile(path string) (string, error) {
	content, err := readFile(path)
	if err != nil {
		return "", err
	}
	var lines []string
	for line := range strings.Lines(strings.TrimPrefix(string(content), "\uFEFF")) {
		if line = strings.TrimSpace(line); line != "" && line[0] != '#' {
			lines = append(lines, line)
		}
	}
	if len(lines) == 0 {
		return "", nil
	}
	if text := strings.Join(lines, "\n"); hasInvitation(text) {
		return text, nil
	}
	return lines[0], nil
}

func readFile(path string) ([]byte, error) {
	if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() {
		return nil, usage("%s is not a regular file", path) // opening a pipe may never end
	}
	f, err := os.Open(path)
	if err != nil {
		return nil, usage("%w", err)
	}
	defer func() { _ = f.Close() }()
	text, err := io.ReadAll(io.LimitReader(f, maxFileBytes))
	if err != nil {
		return nil, usage("%w", err)
	}
	return text, nil
}

// expiry returns when a signed token ends. The relay checks the signature.
func expiry(token string) (end time.Time, ok bool) {
	parts := strings.Split(token, ".")
	if len(parts) != 3 {
		return end, false
	}
	claims, _ := base64.RawURLEncoding.DecodeString(parts[1]) // then it is no object either
	seconds := integerOf(parseObject(claims).get("exp"))
	return time.Unix(seconds, 0), seconds > 0
}
