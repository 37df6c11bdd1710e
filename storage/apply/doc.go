// Package apply is the replicated state machine. It applies committed raft entries to the key-value store, the membership and the
// other parts of the state, and answers the commands that this node proposed.
//
// This package is an implementation detail of QuorumKV and is not meant for users.
//
// Invariants:
//
//   - Apply is a pure function of (state, entry). It reads no clock, no configuration and nothing from disk except the
//     replicated state. The self of [Machine.Apply] decides which answers are built, never what happens.
//   - A command is executed at most once, however often raft commits it: the dedupe windows are replicated, too.
//   - A command is checked before it writes anything. It makes all of its changes or none.
//   - A flush makes the state after one entry durable, all of it in one bbolt transaction. Later entries are durable in the log.
//   - An error of a command (the client's mistake) is part of the replicated history. Any other error (damage, an entry that
//     cannot be decoded) stops the machine for good, because its peers may not have that error.
//
// A Machine belongs to one goroutine, the apply lane. A [View] is immutable and may be read from any.
//
// # Adding state and commands
//
// New replicated state is an implementation of [part], whose comment lists the steps.
//
// A command that etcd has in InternalRaftRequest needs a case in Machine.execute, and its required permissions in demandOf (caller.go). If
// earlier builds do not know the command, [LevelOf] returns the level that it needs.
//
// A command that etcd does not have needs a kind in own.go and a case in Machine.executeOwn, and the server proposes it with
// member.ProposeOwn. [LevelOf] must return a new level for it ([MaxLevel]), because a kind of level 0 is treated as a corruption check.
// demandOf does not apply: the command checks permissions itself, as admits does in change.go.
//
// # The entry
//
// One normal raft entry carries a batch of commands. An empty entry (a leader's first) only moves the index. All
// integers are little endian; uvarint is encoding/binary's.
//
//	offset  size     field
//	0       1        version, 2
//	1       uvarint  number of commands, then for each of them
//	        8        request id: member
//	        uvarint  request id: epoch (grows with every boot of that member)
//	        uvarint  request id: counter (grows within an epoch)
//	        uvarint  0, or the only term of entries in which the command counts
//	        uvarint  length of the request
//	        ...      request: an encoded etcdserverpb.InternalRaftRequest, which never begins with 0, or
//	                 0, 1: a check of the replicas' histories after this entry
//	                 0, 2, 8 bytes index, 8 bytes hash: what the command's member noted at the check at that index
//	                 0, 4, 8 bytes member, 16 bytes incarnation: a data directory claims to be the member's
//	                 0, 5, 8 bytes member, peer URLs, header: where others reach it from now on
//	                 0, 6, 32 bytes: the Ed25519 key with which the command's member signs tokens
//	                 0, 7: nothing; it makes the leader raise the level to 3
//	                 0, 8, a block of package compression: an InternalRaftRequest that is a put or a transaction
//
// Peer URLs are a uvarint, how many there are, and for each one the uvarint of its length and its text. A header is nothing, or the field
// header of an InternalRaftRequest, which says who asks; see caller.go. It is there only while authentication is on.
//
// # Levels
//
// Members change from level 1 on. A cluster begins at level 0, at which the log and the state file are as builds from before levels
// know them. It goes to level 1 by an entry that has all data directories that its leader has met:
//
//	offset  size     field
//	0       1        version, 3
//	1       uvarint  level
//	        uvarint  number of members, then for each of them
//	        8        member id
//	        16       incarnation
//
// From level 2 on there may be users, roles, and keys for tokens. The first command about them raises the level in the same way, from 0 or 1.
// Below that such commands are unknown, whatever the build knows. So all members come to the same outcome.
//
// From level 3 on, requests may be compressed, and each member compresses large values when it flushes. The history hash covers the expanded
// values.
//
// A change of members is an entry of raft's type ConfChange. Its context is a batch of one command, whose request is
//
//	0       2        0, 3
//	2       1        0 adds a learner, 1 makes it a voter, 2 makes it a learner again, 3 removes the member
//	3       1        what the member is to become: 0 a voter, 1 a spare, 2 a learner
//	4       8        member id
//	12      16       incarnation, or zeros
//	28      ...      peer URLs, header
//
// Another ConfChange follows, of node 0. It changes nothing: the change before it is settled once this one is applied.
//
// # The state
//
// The buckets are etcd's. `key` and its bookkeeping belong to mvcc, `lease` to lease; apply owns
//
//	bucket           key                  content
//	members          member id, hex       etcd's JSON of a member
//	members_removed  member id, hex       "removed", as in etcd
//	alarm            encoded AlarmMember  empty
//	meta             consistent_index     applied index, 8 bytes big endian
//	meta             term                 its term, 8 bytes big endian
//	meta             confState            JSON of raftpb.ConfState
//	meta             historyCheck         the newest comparison of histories; see below
//	meta             roster               from level 1 on: what etcd has no place for in a member's JSON; see below
//	meta             authState            once there was a user: what the rows of users and roles cannot say; see below
//	auth, authUsers, authRoles            users and roles; see package auth
//	meta             quorumState          what etcd has no place for; see below
//	meta             dedupe/<hex id>      the dedupe window of one member; see below
//
// All of it is read once, at Open, and checked against the sums in quorumState and the checksums of the windows.
//
// The state consists of parts (see [part]). quorumState has a sum of each part, in the order of [state.parts]. It is 61 bytes, from
// level 1 on 65, and 69 once there was a user, little endian:
//
//	offset  size  field
//	0       1     version, 4, or 5 from level 1 on, or 6 once there was a user
//	1       8     cluster id
//	9       8     applied index
//	17      8     term
//	25      8     history hash
//	33      4     number of dedupe windows
//	37      4     number of leases
//	41      4     CRC32C of the confState value
//	45      4     CRC32C of the members' JSON list in order of ids
//	49      4     CRC32C of the alarms' keys, in order of types and members
//	53      4     CRC32C of the historyCheck value
//	57      4     from level 1 on: CRC32C of the roster value and the ids of removed members, or 1 if that is 0
//	61      4     once there was a user: CRC32C of the authState value, or 1 if that is 0
//	57 ...  4     CRC32C of all bytes before it
//
// The sums of further parts come before the last field. The sums at the end that are 0 are left out: earlier builds can read
// the record as long as the parts that they do not know are empty.
//
// historyCheck, 26 bytes and 16 for each report, little endian:
//
//	offset  size  field
//	0       1     version, 1
//	1       8     index of the check's entry, 0 if there was none
//	9       8     this state's own history hash after that entry; all else here is the same on all replicas
//	17      1     1 if there is a verdict, plus 2 if something else than checks and reports was applied since
//	18      8     the verdict: the hash that a majority of the voters reported
//	26      8     member id, and the 8 bytes of the hash that it reported; so on, in order of ids
//
// roster, 35 bytes and 33 for each member, little endian:
//
//	offset  size  field
//	0       1     version, 1
//	1       1     level
//	2       8     index of the last change of members, 0 if there was none
//	10      24    member, epoch and counter of the command that asked for it
//	34      1     1 if it is settled, or there was none
//	35      33    member id, 16 bytes incarnation, 8 bytes index of the entry that added it, 1 byte what it is to become; so
//	              on, in order of ids
//
// authState, 21 bytes and 40 for each token key, little endian. Of each member the last two keys are there:
//
//	offset  size  field
//	0       1     version, 1
//	1       4     number of users
//	5       4     number of roles
//	9       4     CRC32C of what the bucket auth says
//	13      8     auth revision at which authentication was last switched off, 0 if it never was
//	21      40    member id, and 32 bytes of an Ed25519 key; so on, in order of ids, the newest key of a member last
//
// dedupe/<id>, 2,069 bytes, little endian:
//
//	offset  size  field
//	0       1     version, 1
//	1       8     epoch
//	9       8     highest counter seen in that epoch
//	17      2048  bitmap: bit (counter mod 16384) is set when that counter was seen; it covers the highest counter
//	              and the 16,383 below it
//	2065    4     CRC32C of the key and bytes 0 to 2064
package apply
