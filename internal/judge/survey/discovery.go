package survey

import (
	"context"
	"net"
	"net/url"
	"slices"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/quorumkv/quorumkv/internal/judge"
	"github.com/quorumkv/quorumkv/internal/wire/uiapi"
)

// reachTimeout limits the wait for the first response of a discovered address, which is often unreachable from the user's network.
const reachTimeout = 900 * time.Millisecond

// discover returns an interview for each member whose own view could change the verdict. It leaves out a member that a working cluster
// reaches, because that cluster's report already has the member's status. So a healthy cluster is judged from the given endpoints alone.
func (s Surveyor) discover(session context.Context, given []judge.Witness) (found []*interview) {
	for _, source := range given {
		if source.Report == nil {
			continue
		}
		for _, m := range source.Report.Status.Members {
			address, ok := clientURL(m)
			asked := slices.ContainsFunc(slices.Concat(given, witnessesOf(found)), func(w judge.Witness) bool { return w.IsAt(m) })
			needless := asked || isKnown(m, source.Cluster(), given)
			wrongMachine := isLocal(address) && !isLocal(source.Endpoint)
			if !ok || needless || wrongMachine {
				continue
			}
			found = append(found, &interview{
				Surveyor: s, session: session, witness: judge.Witness{Endpoint: address, Discovered: m.Name}, discovered: true,
			})
		}
	}
	return found
}

// isKnown reports whether a member has reported, itself or through a member with a leader.
func isKnown(m uiapi.Member, cluster uint64, given []judge.Witness) bool {
	return slices.ContainsFunc(given, func(w judge.Witness) bool {
		if w.Report == nil || w.Cluster() != cluster {
			return false
		}
		reaches := slices.ContainsFunc(w.Report.Status.Members, func(row uiapi.Member) bool { return row.ID == m.ID && row.Answers })
		return w.Self().ID == m.ID || reaches && w.Report.Status.Leader != nil
	})
}

// clientURL uses the address of the web UI, because a member that has never started is listed with its peer URL.
func clientURL(m uiapi.Member) (address string, ok bool) {
	u, err := url.Parse(m.URL)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" {
		return "", false
	}
	return u.Scheme + "://" + u.Host, true
}

// isLocal reports whether an address leads to the machine that dials it.
func isLocal(endpoint string) bool {
	if strings.HasPrefix(endpoint, "unix:") || strings.HasPrefix(endpoint, "unixs:") {
		return true
	}
	if !strings.Contains(endpoint, "://") {
		endpoint = "http://" + endpoint
	}
	u, err := url.Parse(endpoint)
	if err != nil {
		return false
	}
	host := strings.ToLower(strings.TrimSuffix(u.Hostname(), "."))
	ip := net.ParseIP(host)
	return host == "" || host == "localhost" || strings.HasSuffix(host, ".localhost") || ip.IsLoopback() || ip.IsUnspecified()
}

// follow connects to a discovered address, and asks for its status.
func (i *interview) follow(ctx context.Context) {
	reaching, cancel := context.WithTimeout(ctx, reachTimeout)
	defer cancel()
	if !i.connect(reaching, !i.Trusts(i.snapshot().Endpoint)) {
		return
	}
	i.askStatus(reaching)
	if i.snapshot().Responded() {
		return
	}
	// With authentication, this is the only call that shows the cluster ID to an anonymous client. It needs a quorum, as a login does.
	identity, err := pb.NewAuthClient(i.client.ActiveConnection()).AuthStatus(reaching, &pb.AuthStatusRequest{})
	if err != nil {
		return
	}
	i.record(func(w *judge.Witness) { w.Status, w.StatusErr = &pb.StatusResponse{Header: identity.Header}, nil })
}
