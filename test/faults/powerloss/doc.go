// Package powerloss cuts the power below unmodified programs, on the disks of package powercut. "make suite NAME=power-loss" runs it.
//
// A scenario runs once, while the disks record their requests. For the end of the scenario, and for a random sample of the flushes, the
// test then rebuilds all disks as they could have been just before that moment. The members must start without help, have every write that
// was acknowledged by then, accept a new write, have equal hashes, and report no corruption. Some scenarios have checks of their own.
//
// The procedures for Kubernetes run with processes in place of pods. Under kubeadm they are the takeover, the migrations, the upgrade, the
// replacement and the certificate renewal.
//
// TestControls shows that these checks can fail. The options of the make target are:
//
//	CUTS=20          the most cuts for each scenario and file system
//	CASE=moved/xfs   a pattern for the scenario, and optionally the file system
//	COMMIT=6487ac05  test the programs of an earlier commit
//
// "make suite NAME=power-loss QUICK=true" runs each scenario on one random file system, with few cuts, and omits what needs further
// builds.
//
// A seed determines the sample and the torn writes, but not the timing of the recording. A file system's journal can hide a missing sync
// of a directory, which only the simulator finds. Real disks are not tested.
package powerloss
