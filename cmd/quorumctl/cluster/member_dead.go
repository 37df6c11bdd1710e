package cluster

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/connection"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/exit"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/output"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/program"
	"github.com/quorumkv/quorumkv/internal/cli/display"
	"github.com/quorumkv/quorumkv/internal/wire/apiext"
)

// deadReport is what `member remove --dead` found and did. Ids are hexadecimal.
type deadReport struct {
	ClusterID string         `json:"clusterID"`
	Leader    deadMember     `json:"leader"`
	Silent    []silentMember `json:"silent"`
	// Token is made of whose members are silent. It confirms the removal of these, and of no others. There is none if nobody is silent.
	Token string `json:"token,omitempty"`
}

type deadMember struct {
	ID       string   `json:"id"`
	Name     string   `json:"name"`
	PeerURLs []string `json:"peerURLs"`
}

type silentMember struct {
	deadMember
	Seconds int64 `json:"silentSeconds"`
	// Longer is set if the leader has not heard the member since it leads.
	Longer  bool `json:"perhapsLonger"`
	Removed bool `json:"removed"`

	number uint64
	back   bool // it was heard again before its turn
}

// removeDead shows which members the leader does not hear. With the token of that list it removes them.
func removeDead(run *program.Run, cmd *cobra.Command, token string) error {
	printer, set, err := connection.Prepare(run, cmd, output.NewReport)
	if err != nil {
		return err
	}
	leader, err := askLeader(set)
	if err != nil {
		return err
	}
	members, f := listedBy(set, leader.endpoint)
	if f != nil {
		return f
	}
	if !leader.said {
		id := leader.status.GetLeader()
		return exit.Errorf(exit.Failure, "the leader, member %x (%s), does not report unreachable members",
			id, memberOf(members, id).GetName()).
			Hint("the leader may be etcd, which does not report them").
			Hint("to remove a member that you know to be dead: quorumctl member remove <member-id>")
	}
	report := newDeadReport(leader, members)
	if token == "" || len(report.Silent) == 0 {
		return printer.Print(report, func(w io.Writer) { report.writePlan(w, program.Invocation(cmd)) })
	}
	if token != report.Token {
		return exit.Errorf(exit.Failure, "the set of unreachable members has changed since this token was printed").
			Hint("list the unreachable members again: quorumctl member remove --dead")
	}
	failed := report.remove(set, leader.endpoint)
	if err := printer.Print(report, report.writeDone); err != nil {
		return err
	}
	if failed != nil { // a nil pointer in an error is not nil
		return failed
	}
	return nil
}

func newDeadReport(leader *rollCall, members []*pb.Member) *deadReport {
	h := leader.status.GetHeader()
	r := &deadReport{
		ClusterID: fmt.Sprintf("%x", h.GetClusterId()), Leader: describeMember(members, h.GetMemberId()), Silent: []silentMember{},
	}
	sum := sha256.New()
	sum.Write(binary.BigEndian.AppendUint64(nil, h.GetClusterId()))
	for _, s := range leader.silent {
		if memberOf(members, s.ID) == nil {
			continue // removed a moment ago: the leader goes over its members at every tick only
		}
		r.Silent = append(r.Silent, silentMember{
			deadMember: describeMember(members, s.ID), Seconds: int64(s.For / time.Second), Longer: s.Longer, number: s.ID,
		})
		sum.Write(binary.BigEndian.AppendUint64(nil, s.ID))
	}
	if len(r.Silent) > 0 {
		r.Token = hex.EncodeToString(sum.Sum(nil)[:5])
	}
	return r
}

func describeMember(members []*pb.Member, id uint64) deadMember {
	m := memberOf(members, id)
	return deadMember{ID: fmt.Sprintf("%x", id), Name: m.GetName(), PeerURLs: append([]string{}, m.GetPeerURLs()...)}
}

// remove removes the silent members one by one, until one removal fails. One that is heard again stays.
func (r *deadReport) remove(set connection.Settings, endpoint string) *exit.Error {
	s, f := set.Open([]string{endpoint})
	if f != nil {
		return f
	}
	defer s.Close()
	for i := range r.Silent {
		m := &r.Silent[i]
		if err := removeSilent(s, m); err != nil {
			f := s.ExplainWrite(err)
			if errors.Is(err, errOtherLeader) {
				f.Hint("list the unreachable members again: quorumctl member remove --dead")
			}
			return f.Because("member %s was not removed: %w", m, err)
		}
	}
	return nil
}

// errOtherLeader means that the member that was asked cannot tell any more who is silent.
var errOtherLeader = errors.New("the leader has changed")

func removeSilent(s *connection.Session, m *silentMember) error {
	ctx, cancel := s.Context()
	defer cancel()
	now, err := callRoll(ctx, s)
	switch {
	case err != nil:
		return err
	case !now.said:
		return errOtherLeader
	case !slices.ContainsFunc(now.silent, func(s apiext.SilentMember) bool { return s.ID == m.number }):
		m.back = true
		return nil
	}
	_, err = s.MemberRemove(ctx, m.number)
	m.Removed = err == nil
	return err
}

func (r *deadReport) writePlan(w io.Writer, invocation string) {
	if len(r.Silent) == 0 {
		fmt.Fprintf(w, "No member is silent: the leader, member %s, has recently heard from all other members.\n", r.Leader)
		return
	}
	fmt.Fprintf(w, "The leader, member %s, cannot reach:\n", r.Leader)
	for _, m := range r.Silent {
		fmt.Fprintf(w, "  member %s at %s, for %s\n", m, display.Text(strings.Join(m.PeerURLs, ",")), m.duration())
	}
	fmt.Fprintf(w, "\nNothing has been changed yet. A removed member cannot rejoin with the same ID, even if it was only partitioned.\n"+
		"To remove all of them: %s member remove --dead --confirm %s\n", invocation, r.Token)
}

func (r *deadReport) writeDone(w io.Writer) {
	for _, m := range r.Silent {
		switch {
		case m.Removed:
			fmt.Fprintf(w, "Member %s removed from cluster %s\n", m, r.ClusterID)
		case m.back:
			fmt.Fprintf(w, "Member %s is heard again, and stays\n", m)
		}
	}
}

// String is the id with the name. A member that has never started has none.
func (m deadMember) String() string {
	if m.Name == "" {
		return m.ID + " (never started)"
	}
	return m.ID + " (" + display.Text(m.Name) + ")"
}

func (m silentMember) duration() string {
	d := (time.Duration(m.Seconds) * time.Second).String()
	if m.Longer {
		return d + " or longer"
	}
	return d
}
