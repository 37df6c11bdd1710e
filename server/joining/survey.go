package joining

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quorumkv/quorumkv/storage/apply"
)

// surveyTimeout bounds a survey. It leaves the other members time to elect a leader.
const surveyTimeout = 5 * time.Second

// Survey asks all of Members and Addresses at once for their membership, and changes nothing. Only a cluster with a quorum responds. It
// returns the first cluster that wanted accepts, without Self. Without such a cluster, only Withheld may be set.
func (n *Newcomer) Survey(ctx context.Context, wanted func(Cluster) bool) (found Cluster, ok bool) {
	ctx, cancel := context.WithTimeout(ctx, surveyTimeout)
	defer cancel()
	var asking sync.WaitGroup
	var first sync.Once
	var withheld atomic.Bool
	ask := func(url string) {
		asking.Go(func() {
			known, err := n.Peer.Introduce(ctx, url, n.URLs, false)
			if err != nil {
				n.Logger.Debug("failed to get the membership from this URL", "url", url, "reason", text(err))
				if needsRoot(err) {
					withheld.Store(true)
				}
				return
			}
			c := Cluster{ID: known.GetCluster()}
			for _, m := range known.GetMembers() {
				c.Members = append(c.Members, apply.Member{ID: m.GetId(), Name: m.GetName(), PeerURLs: m.GetPeerUrls()})
			}
			if wanted(c) {
				first.Do(func() { found, ok = c, true })
				cancel()
			}
		})
	}
	for _, url := range n.Members {
		ask(url)
	}
	for _, address := range n.Addresses {
		ask(address) // it may be a peer URL
		asking.Go(func() {
			urls, _ := n.list(ctx, address) // none after an error
			for _, url := range urls {
				ask(url)
			}
		})
	}
	asking.Wait()
	found.Withheld = !ok && withheld.Load()
	return found, ok
}
