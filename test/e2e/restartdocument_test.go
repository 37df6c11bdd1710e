package e2e

import (
	"context"
	"slices"
	"strings"
	"testing"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// These tests type the recipe of docs/production.md, "Stop a member", on three hosts at once.

func TestRestartRecipeOnAllHosts(t *testing.T) {
	t.Parallel()
	r := startRecipe(t)
	_, seed := newRand(t)
	load := startLoad(t, r.cluster, 1, 0, seed)
	awaitAcks(t, load, 20)
	r.finish()
	awaitAcks(t, load, 20)
	settle(t, r.cluster, load)
}

func TestRestartRecipeHaltsWhileMemberIsDown(t *testing.T) {
	t.Parallel()
	r := startRecipe(t)
	r.first.serveSystemctl()
	testkit.Eventually(t, "the host has released the lock, and starts its member", r.first.callsSystemctl)
	r.killFirstShell() // the host reboots, and does not return
	r.awaitRefusals()
	awaitOutput(t, r.cluster.Endpoints(), "put k v", 0, "OK")
	for h := range r.shells {
		h.wantRestarts(0)
	}
}

func TestRestartRecipeWithKilledCaller(t *testing.T) {
	t.Parallel()
	r := startRecipe(t)
	lease := clientv3.LeaseID(r.lockQueue()[0].Lease)
	r.killFirstShell()

	// systemd continues the stop without its caller, so the lock must outlast that.
	const systemdStopSeconds = 90
	ctx, cancel := context.WithTimeout(t.Context(), testkit.Timeout)
	defer cancel()
	if left, err := r.cluster.Client().TimeToLive(ctx, lease); err != nil || left.GrantedTTL*2/3 < systemdStopSeconds {
		t.Fatalf("a lease that is renewed after a third of its TTL can end before the stop: %v, %v", left, err)
	}
	r.first.serveSystemctl()
	_, err := r.cluster.Client().Revoke(ctx, lease) // in place of three minutes until it expires
	testkit.Must(t, err)

	r.awaitRefusals()
	r.first.Restart()
	r.finish()
}

// recipeRun is a cluster whose hosts run the recipe.
type recipeRun struct {
	t       *testing.T
	cluster *cluster.Cluster
	hosts   []*memberHost
	shells  map[*memberHost]*cluster.Command // without killed shells
	first   *memberHost                      // the first host that was allowed to stop its member
}

// startRecipe returns when one host has called systemctl stop, and the others wait for the lock. All members still run, so the check
// alone would let every host proceed.
func startRecipe(t *testing.T) *recipeRun {
	onlyQuorumKV(t)
	recipe := strings.ReplaceAll(testkit.ShellBlocks(t, "../../docs/production.md", "Stop a member")[0], "sleep 5", "sleep 0.5")
	c := cluster.New(t, cluster.Config{})
	r := &recipeRun{t: t, cluster: c, hosts: startHosts(t, c, currentPrograms(t)), shells: map[*memberHost]*cluster.Command{}}
	for _, h := range r.hosts {
		h.endpoints = c.Endpoints()
		r.shells[h] = h.startShell(recipe)
	}
	r.await("a host stops its member", func() bool { return len(r.unavailable()) > 0 })
	r.first = r.unavailable()[0]
	r.await("the other hosts wait for the lock", func() bool { return len(r.lockQueue()) == len(r.hosts) })
	return r
}

// unavailable returns the hosts whose members are down or about to stop.
func (r *recipeRun) unavailable() []*memberHost {
	return slices.DeleteFunc(slices.Clone(r.hosts), func(h *memberHost) bool { return h.Running() && !h.callsSystemctl() })
}

// await waits for a condition, and fails if the recipe gives up the quorum meanwhile.
func (r *recipeRun) await(what string, holds func() bool) {
	r.t.Helper()
	testkit.Eventually(r.t, what, func() bool {
		done := holds()
		if down := r.unavailable(); len(down) > 1 {
			r.t.Fatalf("the recipe stops both %s and %s", down[0].Name, down[1].Name)
		}
		return done
	})
}

// lockQueue returns the key of the lock's holder, followed by the keys of the waiters.
func (r *recipeRun) lockQueue() []*mvccpb.KeyValue {
	ctx, cancel := context.WithTimeout(r.t.Context(), testkit.Timeout)
	defer cancel()
	keys, err := r.cluster.Client().Get(ctx, "_quorumkv/restart/",
		clientv3.WithPrefix(), clientv3.WithSort(clientv3.SortByCreateRevision, clientv3.SortAscend))
	testkit.Must(r.t, err)
	return keys.Kvs
}

func (r *recipeRun) killFirstShell() {
	killShell(r.shells[r.first])
	delete(r.shells, r.first)
}

// awaitRefusals waits until every remaining host has been refused twice more, which shows that it keeps trying.
func (r *recipeRun) awaitRefusals() {
	for h, shell := range r.shells {
		refusals := func() int { return strings.Count(strings.Join(shell.Lines(), "\n"), h.Name+" cannot be stopped") }
		before := refusals()
		r.await(h.Name+" is refused", func() bool { return refusals() >= before+2 })
	}
}

// finish serves systemctl until all shells have ended, and checks that each member has restarted once.
func (r *recipeRun) finish() {
	for h, shell := range r.shells {
		for shell.Running() {
			caller := -1
			r.await("the recipe makes progress", func() bool {
				caller = slices.IndexFunc(r.hosts, (*memberHost).callsSystemctl)
				return caller >= 0 || !shell.Running()
			})
			if caller >= 0 {
				r.hosts[caller].serveSystemctl()
			}
		}
		if code, output := shell.AwaitExit(testkit.Timeout); code != 0 {
			r.t.Errorf("%s: exit code %d:\n%s", h.Name, code, output)
		}
	}
	for _, h := range r.hosts {
		h.wantRestarts(1)
	}
	if left := r.lockQueue(); len(left) > 0 {
		r.t.Errorf("the lock was not released: %v", left)
	}
}
