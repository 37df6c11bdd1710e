package zoo

import "github.com/quorumkv/quorumkv/internal/dev/mutant"

// tlsBugs are about who may connect. The simulator has no connections, so each names its test.
var tlsBugs = []Bug{
	{
		Name: "revoked-on-a-port-for-grpc",
		What: "Only what HTTP requests show is looked up in the revocation list: a revoked client connects again where a port " +
			"speaks gRPC alone.",
		Edits: []mutant.Edit{{
			File: "internal/certs/verify.go",
			Old:  "is not one that %s allows\", describe(leaf), s.allowedFlag())\n	}\n	return n.revoked.check(shown)\n",
			New:  "is not one that %s allows\", describe(leaf), s.allowedFlag())\n	}\n	return nil\n",
		}, {
			File: "server/port/tls.go",
			Old:  "	return conn, m.tls.Accepts(state)",
			New:  "	return conn, nil",
		}},
		Test: &mutant.Test{Package: "server", Run: "^TestRevokedClientIsCutOff$"},
	},
	{
		Name: "certificate-before-its-key",
		What: "A new certificate is used as soon as its file is there, with the key of the old one: nobody can connect until the new " +
			"key arrives.",
		Edits: []mutant.Edit{{
			File: "internal/certs/set.go",
			Old:  "			if pemfile.Belongs(key, cert.PublicKey) {\n",
			New:  "			if pemfile.Belongs(key, cert.PublicKey) || keyFile != certFile {\n",
		}},
		Test: &mutant.Test{Package: "internal/certs", Run: "^TestReload$"},
	},
	{
		Name: "client-on-the-port-for-members",
		What: "Every certificate of the authority opens the port for members: a client reads all keys there, and writes in any name.",
		Edits: []mutant.Edit{{
			File: "internal/certs/verify.go",
			Old:  "	if s.port == Peers {\n		// Go",
			New:  "	if false {\n		// Go",
		}},
		Test: &mutant.Test{Package: "server", Run: "^TestPeersWithCertificates$"},
	},
	{
		Name: "page-with-the-browsers-certificate",
		What: "A browser sends its certificate for every page that asks: any page that a user opens can write in the user's name.",
		Edits: []mutant.Edit{{
			File: "server/internal/gateway/guard.go",
			Old:  "	certified := r.TLS != nil && len(r.TLS.PeerCertificates) > 0\n",
			New:  "	certified := false\n",
		}},
		Test: &mutant.Test{Package: "server", Run: "^TestPagesWithACertificate$"},
	},
}
