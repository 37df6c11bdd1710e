// Package fulldisk tests members on small ext4 and XFS volumes without any free space, and the upgrade of a member that filled its
// volume under release 0.3.0. Run it with make suite NAME=full-disk, which needs root and mkfs.xfs.
package fulldisk
