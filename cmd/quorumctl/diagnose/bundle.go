package diagnose

import (
	"encoding/json"
	"io"
	"strings"
	"time"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/connection"
	"github.com/quorumkv/quorumkv/internal/cli/buildinfo"
	"github.com/quorumkv/quorumkv/internal/sys/atomicfile"
	"github.com/quorumkv/quorumkv/internal/wire/diagrpc"
)

const maxResponseBytes = 16 << 20

// bundle is one JSON file, so that its owner can read all of it before sharing it.
type bundle struct {
	Time      time.Time `json:"time"`
	Quorumctl string    `json:"quorumctl"`
	*diagrpc.Report
	Endpoints []endpointData `json:"endpoints"`
}

// endpointData is what a member serves only about itself. Errors explain the missing parts.
type endpointData struct {
	Endpoint     string          `json:"endpoint"`
	Errors       []string        `json:"errors,omitempty"`
	SlowRequests json.RawMessage `json:"slowRequests,omitempty"`
	Metrics      []string        `json:"metrics,omitempty"`
}

func saveBundle(set connection.Settings, path string, report *diagrpc.Report) error {
	s, failed := set.Inspecting().Open(set.Spec.Endpoints)
	if failed != nil {
		return failed
	}
	defer s.Close()
	b := bundle{Time: time.Now().UTC(), Quorumctl: buildinfo.Release, Report: report}
	for _, endpoint := range s.Endpoints() {
		b.Endpoints = append(b.Endpoints, readEndpoint(s, endpoint))
	}
	data, err := json.MarshalIndent(b, "", "  ")
	if err != nil {
		return err
	}
	return atomicfile.Write(path, append(data, '\n'), atomicfile.Options{Mode: 0o600})
}

func readEndpoint(s *connection.Session, endpoint string) endpointData {
	ctx, cancel := s.Context()
	defer cancel()
	d := endpointData{Endpoint: endpoint}
	err := s.ReadHTTP(ctx, endpoint, "/metrics", func(body io.Reader) error {
		text, err := io.ReadAll(io.LimitReader(body, maxResponseBytes))
		for line := range strings.Lines(string(text)) {
			if !strings.HasPrefix(line, "#") {
				d.Metrics = append(d.Metrics, strings.TrimSpace(line))
			}
		}
		return err
	})
	if err != nil {
		d.Errors = append(d.Errors, "metrics: "+err.Error())
	}
	post, err := s.PostTo(ctx, endpoint)
	if err == nil {
		err = post(ctx, "/ui/slow", nil, func(body io.Reader) error {
			return json.NewDecoder(io.LimitReader(body, maxResponseBytes)).Decode(&d.SlowRequests)
		})
	}
	if err != nil {
		d.Errors = append(d.Errors, "slow requests: "+err.Error())
	}
	return d
}
