package metrics

import (
	"context"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sync/singleflight"

	"github.com/quorumkv/quorumkv/internal/tolerance"
	"github.com/quorumkv/quorumkv/internal/wire/diagrpc"
	"github.com/quorumkv/quorumkv/internal/wire/uiapi"
)

// checkTimeout keeps a hung file system from failing the whole scrape.
const checkTimeout = 4 * time.Second

var (
	descMargin = desc("quorumkv_voters_margin", "Number of additional voters that can fail before quorum is lost. "+
		"Counts only voters that keep up, and links that work in both directions. Exported by the leader only.")
	descZoneMargin = desc("quorumkv_zone_loss_margin", "Number of additional voters that could fail after the loss of a zone; negative if "+
		"that loss would lose quorum. Exported by the leader only, and only if all reachable voters have a zone.", "zone")
	descBrokenLinks = desc("quorumkv_links_broken", "Number of pairs of running members of which one cannot connect to the other. "+
		"Exported by the leader only.")
)

// toleranceCollector has the leader run the check of `quorumctl status` for each scrape. Concurrent scrapes share a check.
type toleranceCollector struct {
	Config
	checks singleflight.Group
}

func (c *toleranceCollector) Describe(ch chan<- *prometheus.Desc) {
	ch <- descMargin
	ch <- descZoneMargin
	ch <- descBrokenLinks
}

func (c *toleranceCollector) Collect(ch chan<- prometheus.Metric) {
	if c.Check == nil || c.Node.Status().Hearing == nil {
		return
	}
	select {
	case r := <-c.checks.DoChan("", func() (any, error) { return c.Check(context.Background(), &diagrpc.DiagnoseRequest{Quick: true}) }):
		if r.Err == nil {
			collectReport(ch, r.Val.(*diagrpc.Report))
		}
	case <-time.After(checkTimeout):
	}
}

func collectReport(ch chan<- prometheus.Metric, r *diagrpc.Report) {
	gauge := func(d *prometheus.Desc, v int, labels ...string) {
		ch <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, float64(v), labels...)
	}
	gauge(descMargin, tolerance.Margin(&r.Status))
	gauge(descBrokenLinks, len(slices.DeleteFunc(slices.Clone(r.Findings), func(f diagrpc.Finding) bool { return f.Rule != "partition" })))
	unknown := slices.ContainsFunc(r.Status.Members, func(m uiapi.Member) bool { return m.Votes && m.Answers && m.Zone == "" })
	for _, z := range r.Status.Zones {
		if z.Voters > 0 && !unknown {
			gauge(descZoneMargin, z.Margin, z.Name)
		}
	}
}
