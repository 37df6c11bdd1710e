package testbed

import "github.com/quorumkv/quorumkv/test/internal/hosts"

// ShapeClientsOf is like [Testbed.ShapeClients], for one member.
func (b *Testbed) ShapeClientsOf(m *Member, link hosts.Link) {
	b.endOnHeal(b.links.impair(withClients(m, Step{}), link))
}

// ShapeClients is like [Testbed.Shape], for both directions of the links between the test process and the members.
func (b *Testbed) ShapeClients(link hosts.Link) {
	for _, m := range b.Members {
		b.ShapeClientsOf(m, link)
	}
}
