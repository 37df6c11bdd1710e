package sim

// The fault matrix lists the faults under which the guarantees of docs/guarantees.md must hold, in any combination. Each seed enables a
// random subset of the faults, so most seeds combine several.
//
// A row's number is an identifier that the simulator prints, as in "row 13 of the fault matrix". The numbers 21 to 23 and 27 are unused. A
// run fails if its seeds encounter a fault less often than the fault's floor; see allFloors in counts.go. The invariants in check.go must
// hold in every row. The files after "In:" inject the fault, and assert its further outcomes, such as the time in which writes must resume.
//
//	1    Up to 30% message loss, delays of up to 100 ms, reordering.
//	     In: network.go
//	2    Duplicated and replayed messages.
//	     In: network.go
//	3a   Partitions: into groups, the leader alone or with one of four peers, a single member, one-way, ring, bridge.
//	     In: partition.go
//	3b   The leader's process exits and its machine refuses connections. In half of the seeds, partitions also refuse connections.
//	     In: network.go, crash.go
//	4    Links that stall and then deliver everything at once, at random and when a candidate requests votes; full queues.
//	     In: clog.go; MaxPending of 1 to 24 in some seeds
//	5    Corrupt, truncated and forged messages.
//	     In: garble.go; fuzzing of transport and server
//	6    A crash at any file operation.
//	     In: crash.go; every operation of four scripts in raftnode/crash_test.go
//	7    Power loss: any unsynced sector, file size or file name may be lost.
//	     In: memfs; crash images in storage/wal (20,000) and storage/backend (5,000)
//	8    Power loss of all members at once.
//	     In: blackout.go
//	9    Paused processes: one member, the leader or all members.
//	     In: pause.go
//	10   Clocks that run 10% fast or slow; wall clocks that jump by an hour.
//	     In: clock.go
//	11   Failed syncs, once or for several seconds.
//	     In: diskerr.go
//	12   Failed and short writes; unreadable sectors.
//	     In: diskerr.go, memfs
//	13   Disks that fill up and later have space again.
//	     In: full.go; three real members on small volumes (TestFullVolume)
//	14   Disks that stall, temporarily or permanently.
//	     In: stall.go
//	15a  Bit flips and zeroed sectors in the WAL of a stopped member.
//	     In: rot.go; 9,000 cases in storage/wal
//	15b  Bit flips and zeroed sectors in the files of a running member.
//	     In: rot.go, scrub.go
//	16a  Bit flips and zeroed sectors in the state file and in snapshots.
//	     In: rot.go; every bit of a snapshot (storage/snap) and of a row (storage/mvcc)
//	16b  Memory corruption that changes a value, or adds or omits a write, while all checksums are valid.
//	     In: twist.go
//	17   Lost and misdirected writes to the WAL or the hard state; old frames that reappear.
//	     In: lie.go, memfs
//	18   The same entry is corrupt on a quorum or on all members.
//	     In: loss.go
//	19   Corruption of one or both copies of the hard state; emptied, outdated and cloned data directories.
//	     In: rot.go, impostor.go
//	20   A crash or message loss at each chunk of a snapshot; two snapshots within a second; a compaction during the transfer; a link
//	     that needs up to 15 s per chunk, from a leader with a small disk.
//	     In: pieces.go, narrow.go
//	24a  Overload: ten times more writes than the cluster can take, values of 1 MiB, transactions of 128 puts.
//	     In: overload.go
//	24b  Sustained writes with compactions; members with little memory; a follower that stops applying, or cannot flush puts with
//	     ignore_value.
//	     In: backpressure.go
//	25   Combinations of all faults.
//	     In: options.go
//	26   Nondeterminism.
//	     In: cmd/sim runs every hundredth seed twice
//	28   Data races and goroutine leaks.
//	     In: make suite NAME=race; goleak in the server tests
//	29   Entries that are applied during a commit of the state file; crashes during a commit.
//	     In: commit.go; flushinterval.go varies the time between commits from 100 ms to 30 s
//	30   Membership changes: members are added, started, joined, promoted, demoted, moved, replaced and removed, singly or concurrently,
//	     including dead members and the leader.
//	     In: operator.go, steps.go; changetrouble.go injects crashes, power loss and stalls between the steps of a change
//	31   Users and roles are created and deleted; authentication is enabled and disabled; clients send no credentials or outdated ones,
//	     or lack a permission.
//	     In: users.go, signatures.go
//	32   An initial state from a restore, a migration from etcd or a recovery; watches and reads at and next to the first revision and
//	     the compact revision.
//	     In: origin.go, predecessor.go
//	33   A bug in the read path that reports corruption on all members; restarts with intact files that were quarantined.
//	     In: falsealarm.go
//	34   An apply that takes longer than a lease's TTL, on all members or on the leader, also during a leader change.
//	     In: slowapply.go
//	35   A stream with more watchers than the hub handles in one step; revisions that exceed a batch and are denied memory.
//	     In: watchers.go
//	36   Large values, compressible or not, with compression off, enabled at bootstrap, or enabled during faults.
//	     In: compression.go
//	37   Defragmentation of a running member in steps of a few rows, beside all other faults.
//	     In: defragment.go
//	38   Heartbeats pass, but entries are dropped, or a WAL or an apply hangs; a learner is cut off.
//	     In: health.go
//	39   All disks are reverted to copies from different moments.
//	     In: revert.go
//	40   A constant round trip of up to half an election timeout; WAL writes and commits of up to 1.5 s on all members.
//	     In: slowness.go
//	41   All links are cut for up to 15 s; each leader is isolated after 1.5 s.
//	     In: outage.go
//	42   Transfers to random members; lost entries or acknowledgements, a broken or congested link, a slow disk, a deleted WAL or an exit of
//	     the leader.
//	     In: gray.go
//	43   A preferred leader with a broken link, a slow disk, lost entries, a manual transfer or a crash loop.
//	     In: priority.go
//	44   Syncs of 0.1 to 2.5 s for up to 15 s, on one member or on all.
//	     In: longsync.go
//	45   Links that lose only appends, or only one other type of message.
//	     In: selectiveloss.go
//	46   Leader priorities that change with each restart, beside all other faults.
//	     In: randompriority.go
//	47   Partitions that heal link by link.
//	     In: gradualheal.go
//	48   A crash, a power loss, a held WAL, a full disk, a pause, cut or delayed links, or the leader's crash: at each step of an
//	     election and of a log truncation, and when a WAL write finds no space.
//	     In: stepfaults.go; raftsteps.go lists the steps
//	49   A leader is cut off, pauses, crashes or loses its state file with unfinished work: uncommitted entries; lost acknowledgements
//	     and pending reads; a renewal that a follower missed, followed by a membership change; or entries that wait for a follower's full
//	     disk. In these seeds, the randomly timed faults begin after 10 to 40 s.
//	     In: failover.go, unfinished.go
//	50   The leader of three exits under steady writes, while a follower applies 0.5 to 1 s late.
//	     In: lateapply.go
//	51   Bursts of writes that fill all proposal queues, beside duplicated and reordered messages.
//	     In: writeburst.go
//	52   A lease is revoked shortly before its deadline and its ID is granted again, while the leader applies or syncs late.
//	     In: leasereuse.go
//	53   A leader whose WAL, flush, apply or data volume hangs, that is low on space, has lost its state or receives no forwarded writes.
//	     In: unfit.go; fitnesscheck.go checks all seeds
//	54   Syncs of up to 2 s, hung lanes or low space on all members; syncs of up to 10 s while a voter is down; slow syncs or congestion
//	     on every leader; disconnected followers.
//	     In: sharedtrouble.go, healthyquorum.go
//	55   A leader hands over, exits, falls silent, is removed or undergoes drills.
//	     In: successors.go
//	56   A follower cannot forward, lags, or returns over a slow link.
//	     In: followers.go
//	57   A start from a copy of the data directory that is only in the page cache, after a restore, a recovery or a move.
//	     In: copies.go
//	58   A hung leader beside restarted followers; a hung follower beside cut links; a member that is low on space and cannot apply its
//	     own alarm.
//	     In: healthyquorum.go
//	59   Random, lasting faults on the members outside a quorum: hung lanes and volumes, low space, cut or flapping links and lost types
//	     of messages on some or all links, after restarts, transfers and a passing lack of space in the quorum, and sometimes under a
//	     steady load.
//	     In: lasting.go; quorumcheck.go also checks the first phase of seeds without random loss
//	60   A leader's messages reach one follower after the election timeout, and that follower's write is delivered, delayed or lost.
//	     In: lateleader.go
