package certs

import (
	"github.com/prometheus/client_golang/prometheus"
)

func notAfter(port Port) *prometheus.Desc {
	return prometheus.NewDesc("quorumkv_tls_not_after_seconds",
		"When it ends, in seconds since 1970: certificate, client-certificate, ca; for crl, when the next update is due.",
		[]string{"what"}, prometheus.Labels{"side": string(port)})
}

func expiryNotice(port Port) *prometheus.Desc {
	return prometheus.NewDesc("quorumkv_tls_expiry_notice_seconds",
		"How long before quorumkv_tls_not_after_seconds the member starts to warn: 14 days, less for a short lifetime, 0 for crl.",
		[]string{"what"}, prometheus.Labels{"side": string(port)})
}

// Describe implements prometheus.Collector. The sides of a member can be in one registry.
func (s *Side) Describe(ch chan<- *prometheus.Desc) {
	ch <- notAfter(s.port)
	ch <- expiryNotice(s.port)
}

// Collect implements prometheus.Collector. The sides of a member can be in one registry.
func (s *Side) Collect(ch chan<- prometheus.Metric) {
	desc, noticeDesc := notAfter(s.port), expiryNotice(s.port)
	for _, e := range s.Ends() {
		ch <- prometheus.MustNewConstMetric(desc, prometheus.GaugeValue, float64(e.Time.Unix()), e.What)
		ch <- prometheus.MustNewConstMetric(noticeDesc, prometheus.GaugeValue, e.Time.Sub(e.WarnFrom).Seconds(), e.What)
	}
}
