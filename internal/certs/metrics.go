package certs

import (
	"github.com/prometheus/client_golang/prometheus"
)

func notAfter(port Port) *prometheus.Desc {
	return prometheus.NewDesc("quorumkv_tls_not_after_seconds",
		"Expiry time in seconds since the Unix epoch, by file (certificate, client-certificate or ca). For crl, the time when the "+
			"next update is due.",
		[]string{"what"}, prometheus.Labels{"side": string(port)})
}

func expiryNotice(port Port) *prometheus.Desc {
	return prometheus.NewDesc("quorumkv_tls_expiry_notice_seconds",
		"How many seconds before quorumkv_tls_not_after_seconds the member starts to warn: 14 days, less for short-lived "+
			"certificates, and 0 for crl.",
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
