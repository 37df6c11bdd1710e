package raftnode

// phase is how much of its part in the cluster a node can take.
type phase int

const (
	// repairing: the log lost entries. The node is silent until peers have given them back; see logrepair.go.
	repairing phase = iota
	// restoring: the log is whole, and there was no state at the start. The node is silent until a peer has given one.
	restoring
	// rebuilding: the state was lost while the node ran. It votes and acknowledges, and neither serves nor applies anything
	// until a peer has given another state; see stateloss.go.
	rebuilding
	running
	stopped
)

func (n *Node) phase() phase {
	switch {
	case n.stopped:
		return stopped
	case n.repair != nil:
		return repairing
	case !n.core.Running():
		return restoring
	case n.recovery.reason != "":
		return rebuilding
	}
	return running
}
