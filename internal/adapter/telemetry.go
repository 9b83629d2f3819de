package adapter

import (
	"compress/gzip"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/codec/otlp"
	"github.com/sluice-relay/sluice/internal/adapter/hooks"
)

const (
	maxExportBytes = 64 << 20 // before and after decompression, as OTLP recommends
	maxOpenExports = 4        // that are read or wait for a worker
)

// TelemetryKey returns the bearer token of a tool's exports. It permits nothing
// else, and does not reveal the hook key.
func (s Settings) TelemetryKey() string {
	return fmt.Sprintf("sluice-%.16x", sha256.Sum256([]byte("telemetry "+s.HookKey)))
}

// serveExport takes OTLP/HTTP. It reads only log records, since a tool's spans and
// metrics repeat their usage.
func (s *server) serveExport(w http.ResponseWriter, r *http.Request) {
	signal, isSignal := otlp.SignalOf(r.URL.Path)
	encoding, isEncoding := otlp.EncodingOf(r.Header.Get("Content-Type"))
	compression := strings.ToLower(r.Header.Get("Content-Encoding"))
	switch {
	case !isSignal:
		refuse(w, http.StatusNotFound, "unknown signal: post log records to /v1/logs")
		return
	case !isEncoding:
		refuse(w, http.StatusUnsupportedMediaType, "Content-Type must be application/x-protobuf or application/json")
		return
	case compression != "" && compression != "identity" && compression != "gzip":
		refuse(w, http.StatusUnsupportedMediaType, "Content-Encoding must be gzip, or absent")
		return
	}
	select {
	case s.exports <- struct{}{}:
		defer func() { <-s.exports }()
	case <-time.After(replyTimeout):
		refuse(w, http.StatusServiceUnavailable, fmt.Sprintf("more than %d exports at once (fixed limit)", maxOpenExports))
		return
	}
	body, err := readExport(w, r, compression == "gzip")
	if _, ok := errors.AsType[*http.MaxBytesError](err); ok {
		refuse(w, http.StatusRequestEntityTooLarge, fmt.Sprintf("export is larger than %d bytes (fixed limit)", maxExportBytes))
		return
	}
	var result otlp.Result
	if err == nil && signal == otlp.Logs {
		result, err = otlp.Map(signal, encoding, body)
	}
	if err != nil {
		refuse(w, http.StatusBadRequest, "malformed export: "+err.Error())
	} else if err := s.report(result); err != nil {
		refuse(w, http.StatusServiceUnavailable, err.Error())
	} else {
		w.Header().Set("Content-Type", encoding.ContentType())
		_, _ = w.Write(otlp.AppendResponse(nil, signal, encoding, result.Rejected, result.Message))
	}
}

func readExport(w http.ResponseWriter, r *http.Request, gzipped bool) ([]byte, error) {
	_ = http.NewResponseController(w).SetReadDeadline(time.Now().Add(readTimeout))
	body := http.MaxBytesReader(w, r.Body, maxExportBytes)
	if gzipped {
		text, err := gzip.NewReader(body)
		if err != nil {
			return nil, err
		}
		body = http.MaxBytesReader(w, text, maxExportBytes)
	}
	return io.ReadAll(body)
}

// report hands each tool's usage and requests to its worker, and drops the rest.
func (s *server) report(result otlp.Result) error {
	for _, tool := range hooks.Tools() {
		var usage []hooks.Usage
		for _, e := range result.Events {
			if e.Agent == tool.Name && e.Type == aep.TypeUsage {
				usage = append(usage, hooks.Usage{ID: e.ID, Session: e.Session, Subject: e.Subject, Time: e.Time, Data: e.Data})
			}
		}
		var requests []hooks.Request
		for _, r := range result.Requests {
			if r.Agent == tool.Name {
				requests = append(requests, hooks.Request{Session: r.Session, Time: r.Time, Failed: r.Failed, Status: r.Status})
			}
		}
		if len(usage)+len(requests) == 0 {
			continue
		}
		w, err := s.worker(tool)
		if err == nil {
			err = w.report(usage, requests)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
