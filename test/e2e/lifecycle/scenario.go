package lifecycle

import "slices"

// scenario is a combination of steps in which a planted bug shows. The bugs in test/faults/zoo/bugs quote these texts.
type scenario string

const (
	wipedFirstMember         scenario = "the first member of a grown cluster loses its disk"
	restoredCluster          scenario = "a cluster starts from a default restore"
	usersChangedDuringBackup scenario = "a continuous backup is restored after users have changed"
	revokedFollower          scenario = "the certificate of a follower is revoked"
	observerPromoted         scenario = "an observer is promoted"
	observerRecovered        scenario = "an observer is promoted with recover"
	onlyJoinerFences         scenario = "the old site returns, and reaches only a member that joined after the promotion"
	forcedAgain              scenario = "the old site returns after a second recovery with --force-new-cluster"
	observerForced           scenario = "an observer is promoted with --force-new-cluster"
)

// firstStepWith returns the number of the first step that completes the scenario, or -1.
func (p Plan) firstStepWith(want scenario) int {
	return slices.IndexFunc(p.steps, func(s step) bool { return slices.Contains(s.scenarios, want) })
}
