package joining

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/quorumkv/quorumkv/transport/peerpb"
)

// Founding is a cluster that processes with empty data directories found together.
//
// Each of them asks all others, and founds only if all agree. So one that has lost its data never counts as new: a member agrees only if
// its log is empty, and if it has not met the data directory that was lost. One that does not answer may have a log, and is waited for.
type Founding struct {
	Cluster, Member uint64     // as all founders derive them from the same settings
	Others          [][]string // the URLs of each other founder
}

// founderTime is how long the founders may take. They respond from memory, but a call on a new TLS connection takes four round trips.
const founderTime = 5 * time.Second

// mayFound returns nil if all others agree that there is no cluster yet. begun says that there is one to join.
func (n *Newcomer) mayFound(ctx context.Context) (begun bool, why error) {
	ctx, cancel := context.WithTimeout(ctx, founderTime)
	defer cancel()
	answers := make([]error, len(n.Founding.Others))
	var asking sync.WaitGroup
	for i, urls := range n.Founding.Others {
		asking.Go(func() { answers[i] = n.askFounder(ctx, urls) })
	}
	asking.Wait()
	var open []string
	for i, err := range answers {
		switch status.Code(err) {
		case codes.OK:
		case codes.FailedPrecondition, codes.Unimplemented: // the latter from a server that is not a member, which the join then reports
			return true, nil
		default:
			open = append(open, fmt.Sprintf("%s: %s", n.Founding.Others[i][0], text(err)))
		}
	}
	if len(open) == 0 {
		return false, nil
	}
	return false, errors.New("there is no cluster to join, and bootstrapping one requires all members of --initial-cluster. " +
		strings.Join(open, "; "))
}

// askFounder asks at each URL of a founder, until one has an answer.
func (n *Newcomer) askFounder(ctx context.Context, urls []string) (err error) {
	for _, url := range urls {
		failed := n.Peer.Found(ctx, url, &peerpb.FoundRequest{Cluster: n.Founding.Cluster, Member: n.Founding.Member})
		if failed == nil {
			return nil
		}
		err = cmp.Or(err, failed)
	}
	return err
}
