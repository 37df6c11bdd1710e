// Package fulldisk tests members on full volumes and on unusual file systems. Run it with make suite NAME=full-disk, which needs root,
// mkfs.xfs, mkfs.btrfs and rsync.
//
//   - TestProcedures is a table of procedures, file systems, places of the WAL, and ways to copy a data directory.
//   - TestManualEndsAFullDisk fills a small volume with drawn data, and follows the manual until puts succeed.
//   - The other tests have volumes without any free space, members that an earlier release has blocked, and copies of a running backup.
//
// RUN selects cells of a table, for example RUN=TestProcedures/overlay/mount/tar/force.
//
// The tests do not cover ZFS, compression or network file systems.
package fulldisk
