package transport

import (
	"errors"
	"net/http"
	"net/url"
)

const (
	bypassAdvice = "to bypass the proxy, list the host in NO_PROXY"
	plainAdvice  = "to reach a plain http relay through HTTP_PROXY, set " + EnvPlainProxy + "=1, which lets the proxy read the token"
)

// ProxyAdvice names the variable that would give [UseProxyForRelay] another way to a
// relay (R4102). It returns "" if the environment has no proxy for that address.
func ProxyAdvice(relay *url.URL) string {
	proxy, _ := chooseProxy(&http.Request{URL: relay}) // an unreadable value is no way
	switch {
	case proxy == nil:
		return ""
	case forbidsProxy(relay):
		return plainAdvice
	}
	return bypassAdvice
}

// advisedError is a failure to connect, with its [ProxyAdvice].
type advisedError struct {
	error
	advice string
}

func (e advisedError) Error() string { return e.error.Error() + "; " + e.advice }

func (e advisedError) Unwrap() error { return e.error }

// WithProxyAdvice adds [ProxyAdvice] to a failure to connect, once. err may be nil.
func WithProxyAdvice(err error, relay *url.URL) error {
	if _, hasAdvice := errors.AsType[advisedError](err); err == nil || hasAdvice {
		return err
	}
	if advice := ProxyAdvice(relay); advice != "" {
		return advisedError{err, advice}
	}
	return err
}

// KeepProxyAdvice returns short, an error in fewer words than full, with any advice of [WithProxyAdvice] in full.
func KeepProxyAdvice(short, full error) error {
	if advised, ok := errors.AsType[advisedError](full); ok {
		return advisedError{short, advised.advice}
	}
	return short
}
