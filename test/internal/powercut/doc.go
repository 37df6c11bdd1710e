// Package powercut emulates a disk with a volatile write cache, below a real ext4, XFS or btrfs.
//
// The test process serves the disk's image through FUSE, and a loop device on that image carries the file system. Every write and flush is
// recorded with its time, so a [Recording] can produce the image that a power cut at any moment could have left. The programs under test
// are not modified.
//
//	func TestMain(m *testing.M) {
//		hosts.Isolate()
//		os.Exit(m.Run())
//	}
//
//	disk := powercut.New(t, node.Dir, "ext4")
//	...
//	node.Kill()
//	disk.Cut()
//	node.Restart()
//
// The file systems' shutdown ioctl is no substitute: it keeps unsynced O_DIRECT writes, and so cannot reveal a missing sync of the WAL.
//
// The package needs what package hosts needs, /dev/fuse, and the file system's mkfs. Images and recordings are held in memory. The test
// process must not map a file of the disk, because a page fault would block the garbage collector and with it the FUSE server.
package powercut
