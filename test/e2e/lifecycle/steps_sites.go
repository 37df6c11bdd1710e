package lifecycle

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// The steps of docs/two-sites.md.

// promotion is a command that makes a new cluster from one member.
type promotion string

const (
	byForce   promotion = "--force-new-cluster"
	byRecover promotion = "recover"
)

// securedFailover is a scenario that the seeds of CI must have for each command.
func securedFailover(how promotion) scenario {
	return scenario("a site fails over with mTLS, authentication and " + how)
}

// The situations in which the old site returns.
const (
	allRunning     = "while the new cluster runs"
	promotedIsDown = "while the promoted member is down"
	recoveredAgain = "after a second recovery"
)

const (
	// replicatedKey reaches one of the two observers, and lostKey reaches neither.
	replicatedKey = dataPrefix + "replicated"
	lostKey       = dataPrefix + "lost"
	// lockKey is written in both clusters.
	lockKey = probePrefix + "lock"
	// fenceLimit is how long a member of the old site may acknowledge writes, because the fence races with its election. It calls its
	// peers every two seconds.
	fenceLimit = 10 * time.Second
)

// siteFailover adds two observers, loses the three voters, and promotes the observer with the newer data. The old site then returns, must
// be fenced, and takes the cluster back. The workload's history ends at the failover, and a new one spans the failback.
var siteFailover = kind{
	name:     "site-failover",
	mistakes: []mistake{twice, interrupted},
	weight:   func(m *model) int { return weightIf(len(m.members) == 3 && m.upToDate(), 6) },
	plan: func(m *model, c *choices) func(*run) {
		voters, observers := pickSome(c, 3, m.members), pickSome(c, 2, m.spare())
		how, again := pick(c, byForce, byRecover), pick(c, byForce, byForce, byRecover)
		returns, join, delay := pick(c, allRunning, promotedIsDown, recoveredAgain, recoveredAgain), planJoin(c), c.delay()
		value := fmt.Sprint("written in step ", c.number)
		c.describe("to %s with %s; %s is added %s; %v return %s", observers[0], how, observers[1], join, voters, returns)
		c.scenarios = append(c.scenarios, observerPromoted, map[promotion]scenario{byForce: observerForced, byRecover: observerRecovered}[how])
		if returns != allRunning {
			c.scenarios = append(c.scenarios, onlyJoinerFences)
		}
		if returns == recoveredAgain {
			c.describe(" with %s", again)
			if again == byForce {
				c.scenarios = append(c.scenarios, forcedAgain)
			}
		}
		if m.tls && m.auth {
			c.scenarios = append(c.scenarios, securedFailover(how))
		}
		m.keys[replicatedKey] = value
		m.derive(m.members, m.contents)
		return func(r *run) {
			main, newer, older := r.machinesNamed(voters), r.machine(observers[0]), r.machine(observers[1])
			r.addObservers(newer, older)
			r.stopWorkload()
			kept, lostRevision := r.isolateObservers(main[0], newer, older, value)
			r.checkPromotionRefused(newer, how, Available, "") // the main site works
			r.lose(main...)

			r.startWithoutQuorum(newer)
			r.checkPromotionRefused(older, byForce, Data, "has newer data")
			r.stop(newer)
			r.startWithoutQuorum(older)
			older.inService.Store(false)
			r.promote(newer, how, c.mistake, delay, join.crashAfter)
			r.checkRestored(kept)
			r.checkLostRevision(newer, lostRevision)

			r.crash(older)
			r.moveAside(older)
			r.join(older, join)
			switch returns {
			case allRunning:
				r.checkFenced(main)
			case promotedIsDown:
				r.stop(newer)
				r.checkFenced(main)
				r.start(newer)
			case recoveredAgain:
				r.lose(newer)
				r.stop(older)
				r.promote(older, again, noMistake, 0, 0)
				r.checkFenced(main)
			}
			r.failBack(main)
		}
	},
}

func (r *run) addObservers(machines ...*machine) {
	for _, m := range machines {
		r.provision(m, bootstrap{join: true, observer: true})
		if r.model.auth {
			r.succeed(r.memberAdd(m, "--learner"))
		}
		r.start(m)
	}
}

// isolateObservers stops one observer after the other while a voter takes writes. It returns the keys of the newer observer, and the
// revision of a later write to lockKey.
func (r *run) isolateObservers(voter, newer, older *machine, value string) (kept keyspace, lostRevision int64) {
	r.stop(older)
	r.ctl("put", replicatedKey, value)
	kept = r.read(newer, "", 0)
	r.stop(newer)
	r.ctl("put", lostKey, value)
	for range 20 {
		lostRevision = r.writeLock(voter)
	}
	r.highestRevision = lostRevision
	return kept, lostRevision
}

func (r *run) writeLock(m *machine) (revision int64) {
	r.eventually(Available, m.name+" acknowledges a write", func(ctx context.Context) error {
		response, err := m.admin.Put(ctx, &pb.PutRequest{Key: []byte(lockKey)})
		revision = response.GetHeader().GetRevision()
		return err
	})
	return revision
}

// lose kills machines, and takes them from the endpoints of clients.
func (r *run) lose(machines ...*machine) {
	r.crash(machines...)
	for _, m := range machines {
		m.inService.Store(false)
	}
}

// moveAside gives a machine an empty data directory, and keeps the previous one.
func (r *run) moveAside(m *machine) { m.dataDir = r.freshPath(m.name) }

// startWithoutQuorum starts a member that can only report its status to its peers.
func (r *run) startWithoutQuorum(m *machine) {
	r.launch(m)
	r.eventually(Available, m.name+" reports its version", func(ctx context.Context) error {
		_, err := r.httpGet(ctx, m, "/version")
		return err
	})
}

// preparePromotion changes the configuration of a stopped member, so that its next start creates a new cluster.
func (r *run) preparePromotion(m *machine, how promotion, mistake mistake, delay time.Duration) {
	if how == byForce {
		m.forcedDir = m.dataDir
		return
	}
	var plan struct{ Token string }
	r.decode(r.succeed(offline("recover", m.dataDir, "--plan", "-w", "json")), &plan)
	target := r.freshPath("recovered")
	r.makeDirectories(offline("recover", m.dataDir, "--accept-loss", plan.Token, "--to", target), target, []string{target}, mistake, delay)
	m.dataDir, m.bootstrap.initialCluster = target, nil
}

// promote starts a stopped member as a new cluster. The mistakes are a crash during its first start, and a flag that stays.
func (r *run) promote(m *machine, how promotion, mistake mistake, delay time.Duration, crashAfter int) {
	r.preparePromotion(m, how, mistake, delay)
	if mistake == interrupted {
		r.interruptStart(m, crashAfter, 10*time.Second) // the member first waits five seconds for its peers
	}
	r.start(m)
	if mistake != twice {
		m.forcedDir = ""
	}
}

// checkPromotionRefused requires that a promoted member exits, and then undoes the promotion. The reason may be empty.
func (r *run) checkPromotionRefused(m *machine, how promotion, c Check, reason string) {
	dataDir := m.dataDir
	r.preparePromotion(m, how, noMistake, 0)
	r.launch(m)
	r.eventually(c, m.name+" refuses its promotion", func(ctx context.Context) error {
		if !m.process.Running() {
			return nil
		}
		if _, err := m.admin.Range(ctx, &pb.RangeRequest{Key: []byte(lockKey)}); err == nil {
			r.failf(c, "%s serves after %s, want a refusal", m, how)
		}
		return errors.New("it still runs")
	})
	if code, output := m.process.AwaitExit(timeout); code != 1 && code != 2 || !strings.Contains(output, reason) {
		r.failf(Procedure, "%s exited with code %d after %s, want 1 or 2, and %q:\n%s", m, code, how, reason, output)
	}
	m.dataDir, m.forcedDir = dataDir, ""
}

// checkLostRevision does what a client does that saw a write which the failover has lost: it compares that revision, and resumes its watch.
func (r *run) checkLostRevision(m *machine, lost int64) {
	for r.writeLock(m) < lost { // a cluster that issues revisions again gives lockKey the same one
	}
	r.eventually(Available, m.name+" evaluates a transaction", func(ctx context.Context) error {
		response, err := m.admin.Txn(ctx, &pb.TxnRequest{Compare: []*pb.Compare{{
			Key: []byte(lockKey), Target: pb.Compare_MOD, TargetUnion: &pb.Compare_ModRevision{ModRevision: lost},
		}}})
		if response.GetSucceeded() {
			r.failf(Revisions, "a compare with revision %d of a lost write succeeds against another write", lost)
		}
		return err
	})
	r.checkRevisionsBumped()
	r.checkNewClusterID(m)
	if _, compacted, err := watchAll(m.admin, lost+1, r.writeProbe(m)); compacted <= lost {
		r.failf(Resync, "a watch that resumes after the lost revision %d is not compacted (error: %v), so its cache keeps %s", lost, err, lostKey)
	}
}

// checkFenced starts the voters of a cluster that was replaced. They must exit, and stay refused.
func (r *run) checkFenced(old []*machine) {
	for _, m := range old {
		r.launch(m)
	}
	for _, m := range old {
		var firstWrite time.Time
		r.eventually(OneCluster, m.name+" exits, because its cluster was replaced", func(ctx context.Context) error {
			if !m.process.Running() {
				return nil
			}
			switch _, err := m.admin.Put(ctx, probe(m)); {
			case err != nil:
			case firstWrite.IsZero():
				firstWrite = time.Now()
			case time.Since(firstWrite) > fenceLimit:
				r.failf(OneCluster, "%s has acknowledged writes for %v, although its cluster was replaced", m, fenceLimit)
			}
			return errors.New("it still runs")
		})
		if code, output := m.process.AwaitExit(timeout); code != 1 || !strings.Contains(output, "move the directory aside") {
			r.failf(Procedure, "the fenced member %s exited with code %d, want 1 and the advice to move its directory aside:\n%s", m, code, output)
		}
	}
	r.checkRefusesToStart(old[0], "was fenced in its previous run")
}

// failBack moves the cluster to other machines under load.
func (r *run) failBack(site []*machine) {
	current := r.members()
	r.clusterID = 0 // a second recovery has changed it
	r.startWorkload()
	defer r.workload.recordFault("failback")()
	for _, m := range site {
		r.moveAside(m)
	}
	r.addObservers(site...)
	for i, m := range site {
		r.succeed(r.online("member", "promote", r.memberID(m)).orAlready("can only promote a learner member\n"))
		m.bootstrap.observer = false // or its replacement would be an observer again
		if i < len(current) {
			r.removeLive(current[i], noMistake, 0)
		}
	}
}
