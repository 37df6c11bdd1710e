package lifecycle

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// probePrefix has the keys that checks write.
const probePrefix = "probe/"

func probe(m *machine) *pb.PutRequest { return &pb.PutRequest{Key: []byte(probePrefix + m.name)} }

// writeProbe writes through a member and returns the revision.
func (r *run) writeProbe(m *machine) int64 {
	var header *pb.ResponseHeader
	r.eventually(Available, m.name+" acknowledges a write", func(ctx context.Context) error {
		response, err := m.admin.Put(ctx, probe(m))
		header = response.GetHeader()
		return err
	})
	if r.clusterID == 0 {
		r.clusterID = header.ClusterId
	}
	if header.ClusterId != r.clusterID {
		r.failf(OneCluster, "%s acknowledged a write in cluster %x, want cluster %x", m, header.ClusterId, r.clusterID)
	}
	r.highestRevision = max(r.highestRevision, header.Revision)
	return header.Revision
}

// checkNewClusterID requires that the cluster ID has changed, and expects the new ID from then on.
func (r *run) checkNewClusterID(m *machine) {
	old := r.clusterID
	r.clusterID = 0
	if r.writeProbe(m); r.clusterID == old {
		r.failf(OneCluster, "%s still has the cluster ID %x", m, old)
	}
}

func (r *run) checkMemberID(m *machine, want string) {
	if got := r.memberID(m); got != want {
		r.failf(Membership, "%s has the member ID %s, want its previous ID %s", m, got, want)
	}
}

// checkOneCluster writes through each member and reads all those writes through each member. Equal cluster IDs would not be enough: a
// wiped member derives the old ID from its flags.
func (r *run) checkOneCluster(members []*machine) {
	written := map[*machine]int64{}
	for _, m := range members {
		written[m] = r.writeProbe(m)
	}
	for _, reader := range members {
		keys := r.read(reader, probePrefix, 0)
		for writer, revision := range written {
			if got := keys[string(probe(writer).Key)].Revision; got < revision {
				r.failf(OneCluster, "%s acknowledged a write at revision %d, but %s has that key at revision %d", writer, revision, reader, got)
			}
		}
	}
}

// checkRefusesToStart starts a server that must not serve: it has to exit with an error, and acknowledge no write until then.
func (r *run) checkRefusesToStart(m *machine, situation string) {
	r.launch(m)
	r.eventually(OneCluster, fmt.Sprintf("%s exits, which %s", m, situation), func(context.Context) error {
		if !m.process.Running() {
			return nil
		}
		r.checkRejectsWrite(m, situation)
		return errors.New("it still runs")
	})
	code, output := m.process.AwaitExit(timeout)
	r.operator.record("%s exited with code %d: %s", m, code, output[strings.LastIndexByte(output, '\n')+1:])
	r.checkLog(m)
	if code != 1 && code != 2 {
		r.failf(Procedure, "%s %s, and exited with code %d, want 1 or 2", m, situation, code)
	}
}

// outsiderTime is how long a server that may keep running is observed: long enough for an election in a cluster of one.
const outsiderTime = 2500 * time.Millisecond

// checkStaysOutside starts a server that may exit or wait, but must acknowledge no write, and then kills it.
func (r *run) checkStaysOutside(m *machine, situation string) {
	r.launch(m)
	r.eventually(Procedure, m.name+" logs its start", func(context.Context) error {
		if len(m.process.Lines()) == 0 {
			return errors.New("it has logged nothing")
		}
		return nil
	})
	for end := time.Now().Add(outsiderTime); m.process.Running() && time.Now().Before(end); time.Sleep(pollInterval) {
		r.checkRejectsWrite(m, situation)
	}
	r.crash(m)
}

func (r *run) checkRejectsWrite(m *machine, situation string) {
	ctx, cancel := context.WithTimeout(context.Background(), 500*time.Millisecond)
	defer cancel()
	if response, err := m.admin.Put(ctx, probe(m)); err == nil {
		r.failf(OneCluster, "%s %s, but acknowledged a write at revision %d in cluster %x", m, situation, response.Header.Revision,
			response.Header.ClusterId)
	}
}

// checkMembership waits for the member list of the model, because new members are promoted in the background.
func (r *run) checkMembership(m *machine) {
	r.eventually(Membership, m.name+" lists the expected members", func(ctx context.Context) error {
		list, err := m.admin.MemberList(ctx, &pb.MemberListRequest{Linearizable: true})
		if err != nil {
			return err
		}
		var got, want []string
		for _, member := range list.Members {
			got = append(got, fmt.Sprint(member.Name, member.PeerURLs, member.ClientURLs, " learner=", member.IsLearner))
		}
		for _, member := range r.machinesNamed(r.model.members) {
			want = append(want, fmt.Sprint(member.name, []string{member.peerURL()}, []string{member.url(member.clientAddr)}, " learner=", false))
		}
		if slices.Sort(got); !slices.Equal(got, want) {
			return fmt.Errorf("it lists %q, want %q", got, want)
		}
		return nil
	})
	r.awaitVoters(m)
}

// awaitVoters waits until all members count towards the quorum. The member list may show that a few seconds earlier.
func (r *run) awaitVoters(m *machine) {
	if r.model.onEtcd {
		return
	}
	r.eventually(Membership, m.name+" counts all members as voters", func(ctx context.Context) error {
		metrics, err := r.httpGet(ctx, m, "/metrics")
		if want := fmt.Sprintf("\nquorumkv_voters %d\n", len(r.members())); err == nil && !strings.Contains(metrics, want) {
			err = fmt.Errorf("its metrics lack %q", want)
		}
		return err
	})
}

// checkHealth asks what an operator asks after a procedure.
func (r *run) checkHealth(members []*machine) {
	for _, m := range members {
		r.checkLog(m)
		r.eventually(Available, m.name+" reports no error", func(ctx context.Context) error {
			status, err := m.admin.Status(ctx, &pb.StatusRequest{})
			if err == nil && len(status.Errors) > 0 {
				err = errors.New(strings.Join(status.Errors, "; "))
			}
			return err
		})
	}
	r.eventually(Available, "quorumctl endpoint health succeeds", func(context.Context) error {
		if result := r.try(r.online("endpoint", "health", "--cluster")); result.Code != 0 {
			return errors.New(result.Stdout + result.Stderr)
		}
		return nil
	})
}
