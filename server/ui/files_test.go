package ui

import (
	"encoding/json"
	"net/http/httptest"
	"testing"
)

func TestFieldNamesForOlderClients(t *testing.T) {
	w := httptest.NewRecorder()
	New(Config{Member: fakeMember{}}).Handler(true).ServeHTTP(w, httptest.NewRequest("GET", "http://localhost/ui/kubernetes.json", nil))
	var names struct{ Kinds map[string]string }
	if err := json.Unmarshal(w.Body.Bytes(), &names); err != nil || names.Kinds["v1 Pod"] != "Pod" {
		t.Errorf("status %d, %d kinds, error %v", w.Code, len(names.Kinds), err)
	}
}
