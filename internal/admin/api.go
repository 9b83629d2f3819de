package admin

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"strconv"
	"time"

	"github.com/sluice-relay/sluice/internal/lib/bulkjson"
	"github.com/sluice-relay/sluice/internal/surface/adminapi"
	"github.com/sluice-relay/sluice/internal/surface/report"
)

// HourSource is a Source that records the last hour.
type HourSource interface {
	// Hour returns the samples and moments after since, in Unix milliseconds.
	Hour(since int64) adminapi.Hour
}

// TableSource is a Source that has tables for the operator's page.
type TableSource interface {
	// Tables lists the tables, or says why none can be read now. It does not block.
	Tables() ([]report.Table, error)
}

// ErasingSource is a Source whose tables can lose a fleet's rows.
type ErasingSource interface {
	// ErasureVersion grows whenever the tables that were read earlier may show an erased fleet.
	ErasureVersion() uint64
}

// PageSource is a Source that has plain-text pages of its own.
type PageSource interface{ Pages() []report.Page }

// BoardSource is a Source that knows the board's address, "" for none.
type BoardSource interface{ BoardURL() string }

// addAPI adds the routes of package adminapi and the pages that the source has.
func (s *Server) addAPI(pages map[string]page) {
	pages[adminapi.PathViewer] = page{readOnly, "", s.operated(s.serveViewer)}
	if source, ok := s.cfg.Source.(PageSource); ok {
		for _, p := range source.Pages() {
			pages[p.Path] = page{readOnly, p.About, func(w http.ResponseWriter, _ *http.Request) { writeText(w, http.StatusOK, p.Text()) }}
		}
	}
	if source, ok := s.cfg.Source.(HourSource); ok {
		pages[adminapi.PathSeries] = page{readOnly, "", s.operated(serveSeries(source))}
	}
	if source, ok := s.cfg.Source.(TableSource); ok {
		pages[adminapi.PathTables] = page{readOnly, "", s.operated(s.serveTables(source))}
	}
	if source, ok := s.cfg.Source.(ActionSource); ok {
		for _, name := range source.Actions() {
			pages[adminapi.PathActions+name] = page{[]string{http.MethodPost}, "", s.operated(s.serveAction(source, name))}
		}
	}
}

func (s *Server) serveViewer(w http.ResponseWriter, _ *http.Request, who Operator) {
	viewer := adminapi.Viewer{Version: s.cfg.Version, Grant: who.Grant, Fleet: who.Fleet}
	if err := s.cfg.Source.Ready(); err != nil {
		viewer.NotReady = err.Error()
	}
	if source, ok := s.cfg.Source.(BoardSource); ok {
		viewer.Board = source.BoardURL()
	}
	writeJSON(w, viewer)
}

func serveSeries(source HourSource) operatorHandler {
	return func(w http.ResponseWriter, r *http.Request, who Operator) {
		since, err := strconv.ParseInt(cmp.Or(r.URL.Query().Get("since"), "0"), 10, 64)
		switch {
		case who.Fleet != "":
			writeText(w, http.StatusForbidden, textOneFleet)
		case err != nil || since < 0:
			writeText(w, http.StatusBadRequest, "since must be a time in Unix milliseconds.\n")
		default:
			writeJSON(w, source.Hour(since))
		}
	}
}

func (s *Server) serveTables(source TableSource) operatorHandler {
	return func(w http.ResponseWriter, _ *http.Request, who Operator) {
		list, err := source.Tables()
		if err != nil {
			writeUnavailable(w, err)
			return
		}
		if erasing, ok := source.(ErasingSource); ok {
			s.tables.dropBefore(erasing.ErasureVersion())
		}
		var tables []adminapi.Table
		for _, t := range list {
			if t.PerFleet || who.Fleet == "" {
				tables = append(tables, s.tables.get(s.base, t, who.Fleet))
			}
		}
		writeJSON(w, adminapi.Tables{Now: time.Now().UnixMilli(), Tables: tables})
	}
}

// writeUnavailable tells a client to try again.
func writeUnavailable(w http.ResponseWriter, err error) {
	text := err.Error()
	if errors.Is(err, context.DeadlineExceeded) {
		text = "the relay did not answer in time"
	}
	w.Header().Set("Retry-After", "1")
	writeText(w, http.StatusServiceUnavailable, text+"\n")
}

func writeJSON(w http.ResponseWriter, value any) {
	body, err := bulkjson.Marshal(value)
	if err != nil {
		writeText(w, http.StatusInternalServerError, err.Error()+"\n")
		return
	}
	w.Header().Set("Content-Type", "application/json")
	_, _ = w.Write(body) // only the connection can fail
}
