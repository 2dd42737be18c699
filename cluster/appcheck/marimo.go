package appcheck

import (
	"bytes"
	"context"
	"encoding/json"
	"net/http"
	"regexp"

	"github.com/google/uuid"

	"kiosc/cluster/wire"
)

var (
	marimoToken  = regexp.MustCompile(`(?:<marimo-server-token data-token=|"serverToken":\s*)["']([\w-]*)`)
	marimoEditor = regexp.MustCompile(`(?:<marimo-mode data-mode=|"mode":\s*)["'](?:edit|home)`)
)

// marimo runs a notebook's cells. A failed cell is like a single output, unless it shows a broken installation.
func (v *visit) marimo(ctx context.Context) {
	token := marimoToken.FindSubmatch(v.body)
	if token == nil || marimoEditor.Match(v.body) { // an editor runs nothing
		return
	}
	id := uuid.NewString()
	s := v.open(ctx, v.beside("ws")+"?session_id="+id)
	if s == nil {
		v.noSession(ctx)
		return
	}
	defer s.close()
	for failed := false; ; {
		text, err := s.read(ctx)
		var message struct{ Op string }
		switch _ = json.Unmarshal(text, &message); {
		case err != nil, message.Op == "kernel-ready" && !v.runCells(ctx, id, string(token[1])):
			v.noSession(ctx)
			return
		case message.Op == "cell-op":
			failed = failed || bytes.Contains(text, []byte(`"marimo-error"`))
		case message.Op == "completed-run":
			if failed {
				v.judgeCell(ctx)
			}
			return
		}
	}
}

func (v *visit) runCells(ctx context.Context, session, token string) bool {
	header := v.header()
	header.Set("Content-Type", "application/json")
	header.Set("Marimo-Session-Id", session)
	header.Set("Marimo-Server-Token", token)
	response, err := v.send(ctx, http.MethodPost, v.beside("api/kernel/instantiate"), header,
		`{"objectIds":[],"values":[],"autoRun":true}`)
	if err != nil {
		return false
	}
	response.Body.Close()
	return response.StatusCode == http.StatusOK || response.StatusCode == http.StatusForbidden // it runs them itself
}

func (v *visit) judgeCell(ctx context.Context) {
	switch line, _ := v.awaitError(ctx); {
	case causeOf(line).installation:
		v.note(wire.CodeFails, line)
	case line != "": // mo.stop also marks cells, but logs nothing
		v.note(wire.PartFails, line)
	}
}
