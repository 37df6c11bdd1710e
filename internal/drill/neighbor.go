package drill

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc/connectivity"

	"github.com/quorumkv/quorumkv/internal/drill/heavy"
	"github.com/quorumkv/quorumkv/internal/drill/report"
	"github.com/quorumkv/quorumkv/internal/wire/apiext"
)

const (
	// baseline is how long the load is measured before a heavy client begins.
	baseline = 1500 * time.Millisecond
	// aftermath is how long the measurement continues after a heavy client's last response: closed watches and deleted keys
	// cause work after it.
	aftermath = 500 * time.Millisecond
	// quotaPercent is the part of the quota that the store may fill with the heavy clients' keys.
	quotaPercent = 80
)

var noisyNeighbor = Scenario{
	Name: "noisy-neighbor", Title: "Noisy neighbor", Short: "run heavy clients alongside the normal load, one at a time",
	Does: "Each round sends one kind of heavy client to the leader: large lists, a storm of watches that is opened, fired and " +
		"closed, watchers that resume far behind, a large delete, and the revocation of a large lease. The report compares the " +
		"latency of the other clients before and during each round. High latency and rejected heavy requests do not fail " +
		"the drill. It does not start if it would fill the store beyond 80 % of the quota.",
	Proves: "These heavy clients cause no election, do not make another client lose a lease, and crash no member.",
	NotProved: "A bound on latency, which is reported but has no threshold: it depends on the machines, and the heavy clients share the " +
		"drill's process with the clients that measure it.",
	Marks:        []string{"0 members lost", "0 elections", "0 leases lost while being renewed"},
	HeavyClients: true, Rounds: len(heavy.Workloads(heavy.DefaultKeys)), Hold: 5 * time.Second, setup: 3 * time.Second,
	premises: []premise{heavyClientRan},
	strike: func(ctx context.Context, r *round) error {
		ctx, stop := r.monitorMembers(ctx)
		err := r.runNeighbor(ctx)
		if r.crashed = stop(); len(r.crashed) > 0 {
			r.neighbor.MembersLost = len(r.crashed)
			return fmt.Errorf("lost the connection to %s: check the server log for a crash", strings.Join(r.some(r.crashed), ", "))
		}
		return err
	},
	marks: func(m *measured) []report.Mark {
		return []report.Mark{
			none("members lost", len(m.crashed), "A member that crashes or drops its connections interrupts all its clients."),
			none("elections", m.elections(m.settled, forever), "No client can write during an election."),
			none("leases lost that were kept alive", m.leasesLost(0, forever), "The holder of such a lease loses its locks and its keys."),
		}
	},
}

// workload returns the heavy client of a round, counted from 1.
func (o Options) workload(round int) heavy.Workload {
	all := heavy.Workloads(o.Keys)
	return all[(round-1)%len(all)]
}

// runNeighbor prepares the round's heavy client, runs it, and removes its keys however the round ends.
func (r *round) runNeighbor(ctx context.Context) error {
	leader, err := r.leader(ctx)
	if err != nil {
		return err
	}
	w, start := r.options.workload(r.number), r.rec.Now()
	prefix := strings.TrimSuffix(r.prefix, "/") + "-heavy/" // beside the checked keys, whose watchers must not see these
	client := heavy.NewClient(w, prefix)
	defer r.removeNeighbor(client, prefix)

	r.phase("writing the keys for " + w.Name)
	if err := client.Prepare(ctx, func() (*clientv3.Client, error) { return r.options.Connector.Connect(leader) }); err != nil {
		return err
	}
	if err := r.awaitWell(ctx, r.rec.Now(), r.scaled(30*time.Second)); err != nil {
		return err
	}
	r.phase("measuring latency before " + w.Name)
	if err := pass(ctx, baseline); err != nil {
		return err
	}

	r.phase(w.Name)
	r.begin(w.Description, leader)
	r.whom, r.setupAt = nil, start // the leader has to serve as well
	requests := client.Run(ctx, r.hold)
	r.neighbor = report.Neighbor{
		Round: r.number, Name: w.Name, What: w.Description, Member: r.name(leader), Duration: r.rec.Now() - r.struckAt, Requests: requests,
	}
	r.show.say("%s: %v", w.Name, requests)
	if err := pass(ctx, aftermath); err != nil {
		r.healing = r.rec.Now()
		r.ended()
		return err
	}
	return r.heal(ctx)
}

func (r *round) removeNeighbor(client *heavy.Client, prefix string) {
	r.phase("removing the heavy client's keys")
	client.Close()
	var members []*clientv3.Client
	for i := range r.members {
		members = append(members, r.client(i))
	}
	if err := client.Remove(members); err != nil {
		r.note("The heavy client's keys could not be removed: %v. Remove them with quorumctl del --prefix %s.", err, prefix)
	}
}

// monitorMembers returns a context that ends when the load's connection to a member breaks, and a function that stops monitoring
// and returns those members. Status requests could miss a member that a supervisor restarts at once.
func (r *run) monitorMembers(ctx context.Context) (_ context.Context, stop func() (lost []int)) {
	ctx, cancel := context.WithCancel(ctx)
	monitoring, stopMonitoring := context.WithCancel(context.WithoutCancel(ctx))
	broken := make([]bool, len(r.members))
	var monitors sync.WaitGroup
	for i := range r.members {
		monitors.Go(func() {
			if broken[i] = r.client(i).ActiveConnection().WaitForStateChange(monitoring, connectivity.Ready); broken[i] {
				cancel()
			}
		})
	}
	return ctx, func() (lost []int) {
		stopMonitoring()
		monitors.Wait()
		cancel()
		for i := range broken {
			if broken[i] {
				lost = append(lost, i)
			}
		}
		return lost
	}
}

// admitHeavyClients refuses a drill whose heavy clients cannot connect, or whose keys would take a member close to its quota.
func (r *run) admitHeavyClients(ctx context.Context) error {
	if r.options.Connector == nil {
		return errors.New("heavy clients need separate connections: run this drill with quorumctl drill")
	}
	var needed int64
	for n := range r.options.Rounds {
		needed += r.options.workload(n + 1).Bytes()
	}
	for i, m := range r.members {
		asking, cancel := context.WithTimeout(ctx, r.askTimeout())
		used, quota, err := apiext.QuotaUsed(asking, r.client(i).ActiveConnection())
		cancel()
		if err != nil {
			return unhealthy(m, err)
		}
		if quota > 0 && used+needed > quota/100*quotaPercent {
			return fmt.Errorf("the drill would write about %d MiB and fill %s beyond %d %% of its quota (%d of %d MiB are in use): "+
				"lower --keys or --rounds, or compact the store", needed>>20, m.Name, quotaPercent, used>>20, quota>>20)
		}
	}
	if r.cluster.Processes() == nil {
		r.note("The heavy clients' deleted keys take up to %d MiB of the quota until the store is compacted.", needed>>20+1)
	}
	return nil
}
