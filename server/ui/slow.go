package ui

import (
	"cmp"
	"path"
	"slices"
	"time"

	"github.com/quorumkv/quorumkv/internal/wire/uiapi"
	"github.com/quorumkv/quorumkv/server/internal/clusterstatus"
	"github.com/quorumkv/quorumkv/server/internal/timing"
)

// slowRequests lists this member's recent slow requests. They name the keys of all users, so the caller must have checked PermitAll.
func (u *UI) slowRequests() []uiapi.SlowRequest {
	ms := func(d time.Duration) float64 { return clusterstatus.Round(float64(d) / float64(time.Millisecond)) }
	list := []uiapi.SlowRequest{}
	if u.SlowRequests == nil {
		return list
	}
	for _, r := range u.SlowRequests() {
		s := uiapi.SlowRequest{
			Time: r.Start.UnixMilli(), Took: ms(r.Took), Client: r.Client, User: r.User, Method: path.Base(r.Method),
			Keys: Range{First: r.Key, End: r.RangeEnd}, Truncated: max(len(r.Key), len(r.RangeEnd)) >= timing.MaxText,
			ResponseBytes: r.ResponseBytes, Error: r.Error, TraceID: r.TraceID, Phases: []uiapi.Phase{},
		}
		for phase, d := range r.Phases {
			if d > 0 && d >= r.Took/100 {
				s.Phases = append(s.Phases, uiapi.Phase{Name: timing.Phase(phase).String(), Took: ms(d)})
			}
		}
		slices.SortStableFunc(s.Phases, func(a, b uiapi.Phase) int { return cmp.Compare(b.Took, a.Took) })
		list = append(list, s)
	}
	return list
}
