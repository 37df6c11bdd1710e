package top

import (
	"context"
	"time"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/connection"
	"github.com/quorumkv/quorumkv/internal/judge/survey"
	"github.com/quorumkv/quorumkv/internal/wire/diagrpc"
	"github.com/quorumkv/quorumkv/internal/wire/uiapi"
)

// A member's stream has only that member's view, so top also surveys the cluster as `status` does. With a password, each survey logs in
// to every endpoint, so surveys are rare while the view shows no problem.
const (
	surveyInTrouble = 3 * time.Second
	surveyOtherwise = 30 * time.Second
)

// surveyed is the verdict of a survey. It is valid while the streamed view keeps the headline that it had before the survey.
type surveyed struct {
	streamed string
	status   *uiapi.ClusterStatus // nil if no survey was needed, or if it failed
}

// surveyBeside does nothing if the view is healthy and there is no other endpoint to compare it with. A metrics URL cannot be surveyed.
func surveyBeside(ctx context.Context, set connection.Settings, n news) surveyed {
	v := surveyed{streamed: n.picture.Headline}
	if n.can.Inside && (n.picture.State != uiapi.Well || len(set.Spec.Endpoints) > 1) {
		questions := survey.Questions{Report: &diagrpc.DiagnoseRequest{Quick: true}}
		if r := set.DiscoveringSurveyor().Judge(ctx, set.Spec.Endpoints, questions); r.AddsToOneView(n.picture) {
			v.status = &r.Report.Status
		}
	}
	return v
}

// applyTo returns the view with the survey's verdict and members. The stream keeps providing the rates and events.
func (v surveyed) applyTo(view *uiapi.ClusterStatus) *uiapi.ClusterStatus {
	if view == nil || v.status == nil || view.Headline != v.streamed {
		return view
	}
	s := *view
	if s.Health = v.status.Health; v.status.Self != view.Self { // the stream knows better for how long its member has missed the others
		s.Leader, s.Members, s.Links, s.Zones = v.status.Leader, v.status.Members, v.status.Links, v.status.Zones
	}
	return &s
}

// surveyor repeats the survey for a live screen, whose goroutine owns it.
type surveyor struct {
	settings connection.Settings
	latest   surveyed
	running  bool
	next     time.Time
}

// refresh starts a survey if the last one is outdated.
func (v *surveyor) refresh(s *screen, n news) {
	if v.running || n.picture.Headline == v.latest.streamed && time.Now().Before(v.next) {
		return
	}
	v.running = true
	s.start(func(ctx context.Context, apply func(func())) {
		result := surveyBeside(ctx, v.settings, n)
		apply(func() {
			v.latest, v.running, v.next = result, false, time.Now().Add(surveyOtherwise)
			if result.applyTo(n.picture).State != uiapi.Well {
				v.next = time.Now().Add(surveyInTrouble)
			}
		})
	})
}
