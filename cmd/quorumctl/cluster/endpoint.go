package cluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/connection"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/exit"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/output"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/program"
	"github.com/quorumkv/quorumkv/internal/cli/shellword"
	"github.com/quorumkv/quorumkv/internal/judge"
	"github.com/quorumkv/quorumkv/internal/judge/survey"
)

func newEndpoint(run *program.Run) *cobra.Command {
	var cluster bool
	cmd := &cobra.Command{
		Use:   "endpoint <subcommand>",
		Short: "Show the health, status or hash of each endpoint",
		Long:  "Show the health, status or hash of each endpoint in --endpoints or, with --cluster, of each member of the cluster.",
		Example: `  quorumctl endpoint health --cluster
  quorumctl endpoint status -w table
  quorumctl endpoint hashkv --cluster`,
	}
	cmd.PersistentFlags().BoolVar(&cluster, "cluster", false, "use all endpoints from the cluster's member list")
	return program.Group(cmd, newEndpointHealth(run, &cluster), newEndpointStatus(run, &cluster), newEndpointHashKV(run, &cluster))
}

// endpointSet is the targets of one command.
type endpointSet struct {
	output.Endpoints
	connection.Settings
	targets []string
	members []*pb.Member // the member list of --cluster
	// others are the endpoints of --endpoints that --cluster did not list. The member list comes from one of them, and a member that
	// runs as a cluster of its own lists only itself, so they are compared with the targets too.
	others []string
}

func newEndpointSet(run *program.Run, cmd *cobra.Command, args []string, cluster *bool) (endpointSet, error) {
	if len(args) > 0 {
		return endpointSet{}, exit.Errorf(exit.BadArgs, "endpoint %s takes no arguments", cmd.Name()).
			Hint("to select endpoints: quorumctl endpoint %s --endpoints %s", cmd.Name(), shellword.Quote(strings.Join(args, ",")))
	}
	printer, set, err := connection.Prepare(run, cmd, output.NewEndpoints)
	if err != nil {
		return endpointSet{}, err
	}
	given := set.Spec.Endpoints
	if len(given) == 0 {
		return endpointSet{}, connection.NoEndpoints()
	}
	s := endpointSet{Endpoints: printer, Settings: set, targets: given}
	if !*cluster {
		return s, nil
	}
	s.Settings = s.ForCluster()
	if s.members, s.targets, err = s.clusterTargets(run.Stderr); err != nil {
		return endpointSet{}, err
	}
	if refused := s.CheckTrust(s.targets); refused != nil {
		return endpointSet{}, refused
	}
	if len(given) > 1 {
		s.others = slices.DeleteFunc(slices.Clone(given), func(ep string) bool {
			return slices.ContainsFunc(s.targets, func(url string) bool { return url == ep || strings.HasSuffix(url, "://"+ep) })
		})
	}
	return s, nil
}

// judge asks the targets and the other endpoints. The first witnesses are the targets.
func (s endpointSet) judge(q survey.Questions) judge.Result {
	all := slices.Concat(s.targets, s.others)
	q.Status = q.Status || slices.ContainsFunc(all, func(endpoint string) bool { return endpoint != all[0] })
	surveyor := s.Surveyor()
	surveyor.Others, surveyor.OthersTimeout = s.others, s.briefly().CommandTimeout
	return surveyor.Judge(context.Background(), s.targets, q)
}

// explain returns the failure of each target whose question has an error, and nil for the others.
func (s endpointSet) explain(result judge.Result, errorOf func(judge.Witness) error) []*exit.Error {
	failures := make([]*exit.Error, len(s.targets))
	var probes sync.WaitGroup
	for i, w := range result.Witnesses[:len(s.targets)] {
		if w.ConnectErr != nil {
			failures[i] = s.ExplainWitness(w, w.ConnectErr)
		} else if err := errorOf(w); err != nil {
			probes.Go(func() { failures[i] = s.ExplainWitness(w, err) })
		}
	}
	probes.Wait()
	return failures
}

// splitError is the error of a command that has found a split. hints are about the command's other failures.
func splitError(split *judge.Split, hints []string) *exit.Error {
	f := exit.Errorf(exit.Failure, "split cluster: %s", split).Hint("%s", split.Cause).Hint("%s", judge.Rejoin)
	f.Hints = append(f.Hints, hints...)
	return f
}

// briefTimeout limits the requests that a member serves without a quorum, and that a command can do without.
const briefTimeout = 2 * time.Second

func (s endpointSet) briefly() connection.Settings {
	set := s.Settings
	set.CommandTimeout = min(set.CommandTimeout, briefTimeout)
	return set
}

// clusterMembers returns the member list for --cluster.
func clusterMembers(s connection.Settings) ([]*pb.Member, error) {
	members, failed := s.Members(context.Background())
	if failed != nil && failed.Code == exit.Failure {
		return nil, failed.Because("failed to fetch endpoints from etcd cluster member list: %w", failed.Err)
	}
	if failed != nil {
		return nil, failed
	}
	return members, nil
}

// clusterTargets returns the members and their client URLs. Without a quorum, when the members' status is needed most, it returns only URLs.
func (s endpointSet) clusterTargets(warnings io.Writer) (members []*pb.Member, urls []string, err error) {
	members, err = clusterMembers(s.Settings)
	var failed *exit.Error
	if !errors.As(err, &failed) || failed.Code != exit.Failure {
		return members, clientURLs(s.Settings, members), err
	}
	if urls = s.locallyListed(); len(urls) == 0 {
		return nil, nil, err
	}
	fmt.Fprintf(warnings, "Warning: %v. Using the endpoints' local member lists, which may be stale\n", failed.Err)
	return nil, urls, nil
}

// checkSkipped fails a command with --cluster that has missed a member, because another member responded at its client URL. ids has the
// member that responded at each target, or 0. A member without a client URL has nothing to check or change, and gets only a warning.
func checkSkipped(w io.Writer, members []*pb.Member, targets []string, ids []uint64) error {
	var missed []error
	for _, m := range members {
		if len(m.ClientURLs) == 0 {
			fmt.Fprintf(w, "Warning: member %x was skipped, because it has no client URL. It has probably never started\n", m.ID)
		}
		for i, url := range targets {
			if slices.Contains(m.ClientURLs, url) && ids[i] != 0 && !slices.Contains(ids, m.ID) {
				missed = append(missed, fmt.Errorf("member %q (%x) was skipped, because member %x responded at its client URL %s", m.Name, m.ID, ids[i], url))
				break
			}
		}
	}
	if len(missed) == 0 {
		return nil
	}
	return exit.Errorf(exit.Failure, "%w", errors.Join(missed...)).
		Hint("give each member its own --advertise-client-urls, or list the members in --endpoints instead of --cluster")
}

// locallyListed merges the member lists that the endpoints return without a quorum. An endpoint whose member has never published a client
// URL stands for itself.
func (s endpointSet) locallyListed() (urls []string) {
	lists := make([][]string, len(s.Spec.Endpoints))
	var queries sync.WaitGroup
	for i, ep := range s.Spec.Endpoints {
		queries.Go(func() {
			_ = ask(s.briefly(), ep, func(ctx context.Context, c *connection.Session) error {
				// The plain gRPC client does not wait for an endpoint that refuses connections.
				if r, err := pb.NewClusterClient(c.ActiveConnection()).MemberList(ctx, &pb.MemberListRequest{}); err == nil {
					lists[i] = clientURLs(s.Settings, r.Members)
					if len(memberOf(r.Members, r.Header.GetMemberId()).GetClientURLs()) == 0 {
						lists[i] = append(lists[i], ep)
					}
				}
				return nil
			})
		})
	}
	queries.Wait()
	for _, url := range slices.Concat(lists...) {
		if !slices.Contains(urls, url) {
			urls = append(urls, url)
		}
	}
	return urls
}

func clientURLs(s connection.Settings, members []*pb.Member) (urls []string) {
	for _, m := range members {
		urls = append(urls, s.ClientURLs(m)...)
	}
	return urls
}

// ask sends a request to one endpoint, even if its member is not ready after its start.
func ask(s connection.Settings, endpoint string, request func(context.Context, *connection.Session) error) *exit.Error {
	return s.Inspecting().Ask(context.Background(), []string{endpoint}, request)
}
