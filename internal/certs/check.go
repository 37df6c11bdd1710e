package certs

// Check finds settings that contradict each other, without looking at the files.
func Check(port Port, files Files, policy Policy) error {
	return (&Side{port: port, policy: policy, files: port.files(files)}).checkSettings()
}

// Restrictions returns the flags that limit who may connect. They have no effect on a port without TLS.
func Restrictions(port Port, files Files, policy Policy) (flags []string) {
	for _, r := range []struct {
		name  string
		given bool
	}{
		{"client-cert-auth", policy.ClientAuth},
		{"trusted-ca-file", files.CA != ""},
		{"crl-file", files.CRL != ""},
		{"cert-allowed-cn", len(policy.AllowedCNs) > 0},
		{"cert-allowed-hostname", len(policy.AllowedHostnames) > 0},
	} {
		if r.given {
			flags = append(flags, port.flag(r.name))
		}
	}
	return flags
}
