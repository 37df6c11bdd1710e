package top

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/exit"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/output"
	"github.com/quorumkv/quorumkv/internal/cli/display"
	"github.com/quorumkv/quorumkv/internal/judge"
	"github.com/quorumkv/quorumkv/internal/tolerance"
	"github.com/quorumkv/quorumkv/internal/wire/uiapi"
)

// An unknown answer is often transient, as after a restart, so the check is repeated. Only the first check is quick, because a
// member may just be slow to respond.
const (
	recheckPeriod   = 3 * time.Second
	recheckInterval = 500 * time.Millisecond
)

// stopCheck is the result of status --can-stop.
type stopCheck struct {
	Member  string           `json:"member,omitempty"`
	Zone    string           `json:"zone,omitempty"`
	CanStop bool             `json:"canStop"`
	Answer  tolerance.Answer `json:"answer"`
	Reason  string           `json:"reason"`
}

func checkStop(check func(quick bool) (judge.Result, error), name string) (stopCheck, error) {
	for start, quick := time.Now(), true; ; quick = false {
		judged, err := check(quick)
		if err != nil {
			return stopCheck{}, err
		}
		result, stopped, err := selectStopped(&judged.Report.Status, name)
		if err != nil {
			return stopCheck{}, err
		}
		var ids []string
		for _, m := range stopped {
			ids = append(ids, m.ID)
		}
		r := judged.CanStop(ids...)
		result.CanStop, result.Answer, result.Reason = r.Answer == tolerance.Yes, r.Answer, r.Reason
		if !result.CanStop && result.Zone != "" && slices.ContainsFunc(stopped, func(m uiapi.Member) bool { return m.Zone == "" && m.Votes }) {
			result.Reason += "; a voter without a zone counts as being in this one"
		}
		if r.Answer != tolerance.Unknown || !quick && time.Since(start) >= recheckPeriod {
			return result, nil
		}
		time.Sleep(recheckInterval)
	}
}

func printCanStop(printer output.Report, check func(quick bool) (judge.Result, error), name string) error {
	result, err := checkStop(check, name)
	if err != nil {
		return err
	}
	subject, verb := result.Member, "can"
	if result.Zone != "" {
		subject = "Zone " + result.Zone
	}
	if !result.CanStop {
		verb = "cannot"
	}
	err = printer.Print(result, func(w io.Writer) {
		fmt.Fprintln(w, display.Text(fmt.Sprintf("%s %s be stopped: %s.", subject, verb, result.Reason)))
	})
	if err == nil && !result.CanStop {
		return &exit.Error{Code: exit.InvalidInput}
	}
	return err
}

// selectStopped returns the members that a name stands for. A zone includes the reachable members without a zone, which may be in it.
func selectStopped(s *uiapi.ClusterStatus, name string) (stopCheck, []uiapi.Member, error) {
	filter := func(keep func(uiapi.Member) bool) []uiapi.Member {
		return slices.DeleteFunc(slices.Clone(s.Members), func(m uiapi.Member) bool { return !keep(m) })
	}
	zone := strings.TrimPrefix(name, "zone=") // a member's name cannot contain '='
	named := filter(func(m uiapi.Member) bool { return m.Name == name || m.ID == name })
	located := filter(func(m uiapi.Member) bool { return zone != "" && m.Zone == zone })
	switch {
	case len(named) == 1 && !slices.ContainsFunc(located, func(m uiapi.Member) bool { return m.ID != named[0].ID }):
		return stopCheck{Member: named[0].Name}, named, nil
	case len(named) == 0 && len(located) > 0:
		return stopCheck{Zone: zone}, filter(func(m uiapi.Member) bool { return m.Zone == zone || m.Zone == "" && m.Answers }), nil
	case len(located) > 0:
		return stopCheck{}, nil, exit.Errorf(exit.BadArgs, "--can-stop %q names both a member and a zone", name).
			Hint("give the member's ID, or zone=NAME")
	case len(named) == 0 && len(s.Zones) > 0:
		return stopCheck{}, nil, exit.Errorf(exit.BadArgs, "--can-stop %q matches no member and no zone", name).
			Hint("`quorumctl status` shows the members and their zones")
	}
	return stopCheck{}, nil, exit.Errorf(exit.BadArgs, "--can-stop %q matches %d members", name, len(named)).
		Hint("give one member's name or ID; `quorumctl member list` shows them")
}
