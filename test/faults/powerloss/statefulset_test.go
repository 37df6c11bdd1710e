package powerloss

// These scenarios do to the volumes what the procedures for the Helm chart do. Processes stand in for the pods.

var chartFlags = []string{"--initial-cluster-state=auto", "--replace=true"}

func podLosesVolume(r *rig) {
	r.start(chartFlags...)
	r.put(30)
	r.Nodes[2].Kill()
	r.addDisk("new")
	r.Nodes[2].Set("--data-dir=new/data")
	r.begin()
	r.start()
	r.awaitVoters()
	r.put(3)
}

// restoreStatefulSet restores the first member. The others join it, as they do when the StatefulSet is scaled up.
func restoreStatefulSet(r *rig) {
	r.save(r.startSource(), "saved.db")
	r.sh("quorumctl snapshot restore saved.db --data-dir n1/data --name n1 --initial-cluster n1=%s --initial-advertise-peer-urls %[1]s",
		r.Nodes[0].PeerURL())
	r.begin()
	r.start(chartFlags...)
	r.awaitVoters()
	r.put(3)
}
