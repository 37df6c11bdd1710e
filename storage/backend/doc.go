// Package backend owns the state file of a node: one bbolt database per generation, and the name of the generation that
// counts. It knows buckets and bytes, nothing of what they mean.
//
// This package is an implementation detail of QuorumKV and is not meant for users.
//
// The file is a checkpoint of the log. After damage, the caller drops the generation and builds another from a peer's snapshot and the
// log. A single member has no peer, and its recovery looks for an intact commit with [OpenCommit]. Three rules apply.
//
//   - One writer. Every change goes through [DB.Commit], one bbolt transaction per [Batch]; there is no background
//     committer, no hook, no second door. The caller puts data and the applied index that covers it in the same Batch.
//   - A write that failed is the last one: after an error from Commit the handle refuses further batches, because
//     nothing is known of what reached the disk. A full disk is the exception, when a write and not a sync has found it
//     so, before the meta page was written: bbolt never writes over a page that the committed state refers to, so that
//     state is as it was, and the next transaction writes every page that it refers to and that is not part of it.
//   - Damage is an error value. Page faults on the mapping (SIGBUS) and the panics bbolt answers rotten pages with come
//     back as [ErrDamaged]. bbolt checks no page but its two meta pages, so values must carry checksums of their own:
//     see package mvcc. When bbolt has panicked and may have kept locks, the handle is lost: every call returns the damage at
//     once, and the file is neither read nor closed any more. A panic in a caller's callback is not damage, and keeps unwinding.
//
// # Files
//
//	state/CURRENT          names the live generation; replaced by rename, so it always names a complete one
//	state/CURRENT.tmp      names the staged generation, in the same format; see [Restage]
//	state/<gen>/db         the bbolt file of a generation, numbered with 16 hex digits, growing
//	state/<gen>/opening    there is an attempt to open db under way, or it died
//	state/<gen>/reopening  the same, and the attempt before it died as well
//	state/<gen>/condemned  db is quarantined; holds the reason
//	state/damaged/         the last such generation, kept as evidence once another is current
//
// CURRENT:
//
//	offset  bytes  content
//	     0     16  generation, hex digits
//	    16      1  space
//	    17      8  CRC32C of the first 16 bytes, hex digits
//	    25      1  newline
//
// A generation that CURRENT does not name is not used and is swept by the next Open or [Staged.Switch]. Both come after the DB is
// closed, so a sweep never meets the copy of a running defragmentation.
//
// # Opening
//
// All pages of a file are read before bbolt opens it for writing, because a rotten one would make bbolt end the process, in a
// goroutine of its own where no recover can help. That also shows which pages are free, and bbolt gets a list of them: see
// survey.go. Whoever needs the rows reads them on this occasion, in [Survey], or between [Filling.Stage] and [Staged.Finish].
//
// What else opening a file may die of, nobody knows. So a marker is made, durably, before bbolt opens it for writing and removed
// once it is open. One marker left over may be the trace of a power cut, so a second attempt is made under another name. If that
// one dies too, the third Open reports [ErrDamaged] without touching the file, and the crash loop ends.
//
// # Concurrency
//
// Commit, Switch, Close and the steps of a [Defragmentation] belong to one owner, which may use another goroutine for each but does one at
// a time. Read, Pin, Size and InUse may be called from any goroutine at any time; bbolt's snapshot isolation makes that safe. A Read that
// lasts keeps pages from being reused and holds up a growing [Mapping], so long scans are cut into slices by their callers.
//
// # Defragmentation
//
// A bbolt file never shrinks. A [Defragmentation] copies its rows into a new generation between commits, and then exchanges the file inside
// the open [DB]. [Defragment] runs the same steps for a stopped member.
//
// # Exports
//
// The file that leaves a node is not this one: [Pin.Export] writes a new bbolt file of chosen rows, from its first byte to its last.
// Package boltfile has the format.
//
// # Determinism
//
// What the buckets hold is a function of the batches; how the file holds it is not, because bbolt walks Go maps when it
// merges and writes out nodes, and when it takes pages from its hash map free list. (The array free list has a fixed order, but
// its cost per commit grows with the file.) So Size, InUse and the length and bytes of a copy differ from run to run, and from
// replica to replica. No replicated or simulated decision may depend on them. The same holds for [DB.PlanRemoval], except with
// [Options.IgnoreLayout].
//
// # What this package relies on in bbolt
//
// bbolt does not promise the following. docs/decisions/0014-what-we-rely-on-in-dependencies.md has the steps of an upgrade.
//
//   - The layout of meta, branch and leaf pages and of inline buckets in format version 2, and the rule that picks the current meta page.
//     Code: internal/boltfile: meta.go, walker.go. Test: TestReadRows, TestPagesThatLeadNowhere.
//   - bbolt reads and updates a file that we wrote, with 4 KiB pages and at least two children per branch page. etcd's own bbolt must
//     accept it too, because it is the snapshot format. Code: internal/boltfile/writer.go. Test: TestExport; TestRestore in
//     test/e2e/differential.
//   - Which pages a delete rewrites and merges. Code: internal/boltfile/dirty.go. Test: TestPlannedRemovalBoundsTheDirtyPages.
//   - The layout of the freelist. With NoFreelistSync, bbolt still loads a freelist that it finds, and drops it in its first commit. Code:
//     internal/boltfile/freelist.go, settle.go, stage.go. Test: TestFreePagesOfStaged, TestPowerCutInRestart.
//   - Transaction N writes meta page N mod 2. We rewrite the current meta page directly, bypassing bbolt, if it may not be on disk. Code:
//     settle.go, metapage.go. Test: TestPowerCutAfterRestart, TestPowerCutAfterRot, TestMetaPageFellOutOfMemory.
//   - A commit that fails before it writes its meta page leaves the committed state intact and the handle usable. Code: DB.Commit,
//     DB.untouched. Test: TestCommitOnAFullDisk, TestFullDiskAtTheMetaPage.
//   - A failed write returns the *os.PathError. A failure to grow the file returns only the text file resize error:  and the cause. Code:
//     refusedForSpace. Test: TestCommitOnAFullDisk, TestFullDiskAtTheGrowth.
//   - A writable open without a freelist scans the pages in a goroutine of bbolt's, where a panic ends the process. A read-only open does
//     not scan. Code: survey.go, openReadOnly. Test: TestRottenPagesAreFoundFirst, TestStageSurvivesRottenPages.
//   - bbolt reports other corrupt pages by a panic on the caller's goroutine, in a function below go.etcd.io/bbolt. Code: guard.go. Test:
//     TestPanicsOfBolt.
//   - Begin keeps its locks if it panics, and Commit and Close may wait for readers. Code: gate.go. Test: TestUnreadableMetaPage,
//     TestReadersOfALostHandle.
//   - Tx.WriteTo writes two new meta pages, and then all other pages at their original offsets. Code: Pin.ReadAt. Test:
//     TestCopyOfAChangingState.
//   - DB.Info().Data is the address of the memory map, and keys point into it. Only read-ahead and eviction from the page cache depend on
//     this. Code: scan.go, ahead_linux.go. Test: TestReadInBlocks.
//   - DB.NoSync and DB.NoGrowSync can be changed between transactions, and DB.Close does not read the file. Code: defragment.go. Test:
//     TestCrashImagesOfTheSwitch, TestReadersKeepTheOriginal.
//   - Tests only: the unexported fields DB.ops.writeAt and DB.file, and the points at which a commit syncs. Code: crash_test.go,
//     nospace_test.go. These tests panic if a field is gone, and no test covers the sync points.
package backend
