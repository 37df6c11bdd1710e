package main

import (
	"context"
	_ "net/http/pprof" // the member serves these handlers with --enable-pprof; nothing serves http.DefaultServeMux

	"github.com/hashicorp/go-hclog"

	"github.com/quorumkv/quorumkv/server"
)

// openServer opens a member. It is the only place where this command meets the code that serves.
func openServer(ctx context.Context, cfg server.Config, logger hclog.Logger) (member, error) {
	cfg.Version, cfg.Drills = buildVersion(), pageDrills{}
	s, err := server.Open(ctx, cfg, logger)
	if err != nil {
		return nil, err
	}
	return s, nil
}
