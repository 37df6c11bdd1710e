package metrics

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/quorumkv/quorumkv/storage/apply"
)

// memberMetrics count membership changes.
type memberMetrics struct {
	changes   [len(changeNames)]prometheus.Counter
	promoted  prometheus.Counter
	refused   *prometheus.CounterVec
	held      prometheus.Observer
	errorText func(error) string
}

// changeNames are the values of the label kind.
var changeNames = [...]string{
	apply.AddMember: "add", apply.PromoteMember: "promote", apply.DemoteMember: "demote", apply.RemoveMember: "remove",
}

func newMemberMetrics(r prometheus.Registerer, errorText func(error) string) *memberMetrics {
	changes := prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "quorumkv_member_changes_total", Help: "Total number of membership changes applied by this member, by kind.",
	}, []string{"kind"})
	held := prometheus.NewHistogram(prometheus.HistogramOpts{
		Name: "quorumkv_member_change_wait_duration_seconds", Help: "Time that writes waited for a membership change on the leader.",
		Buckets: prometheus.ExponentialBuckets(0.001, 2, 14),
	})
	m := &memberMetrics{
		promoted: counter(r, "etcd_server_learner_promote_successes", "Total number of learners promoted while this "+
			"member was the leader."),
		refused: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "etcd_server_learner_promote_failures", Help: "Total number of learner promotions rejected while this member was " +
				"the leader, by reason.",
		}, []string{"Reason"}),
		held:      held,
		errorText: errorText,
	}
	for kind, name := range changeNames {
		m.changes[kind] = changes.WithLabelValues(name)
	}
	r.MustRegister(changes, m.refused, held)
	return m
}

func (m *memberMetrics) changed(kind apply.ChangeKind, leads bool) {
	m.changes[kind].Inc()
	if leads && kind == apply.PromoteMember {
		m.promoted.Inc()
	}
}

// promotionRefused counts by the error text that the client gets, as etcd does.
func (m *memberMetrics) promotionRefused(err error) {
	m.refused.WithLabelValues(m.errorText(err)).Inc()
}

func (m *memberMetrics) writesHeld(d time.Duration) { m.held.Observe(d.Seconds()) }
