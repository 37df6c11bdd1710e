package lifecycle

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// The steps of docs/tls.md.

// revocationLimit is how long a member may take to apply a new CRL. It reads its files every second.
const revocationLimit = 20 * time.Second

// issueCertificates gives every client a certificate from a new CA.
func (m *model) issueCertificates() {
	m.tls = true
	for _, name := range append([]string{rootUser, appUser, operatorName}, people...) {
		m.certificates[name]++
	}
}

// enableTLS moves a serving cluster from http to https with two rolling restarts.
var enableTLS = kind{
	name:     "enable-tls",
	mistakes: []mistake{twice, interrupted},
	weight:   func(m *model) int { return weightIf(!m.tls && !m.onEtcd, 4) },
	plan: func(m *model, c *choices) func(*run) {
		m.issueCertificates()
		c.describe("on %v", m.members)
		return func(r *run) {
			r.newCA(c.mistake)
			r.issueClients()
			r.rollingRestart(r.members(), func(m *machine) {
				r.installTLS(m)
				m.listen = httpAndHTTPS
			})
			r.moveClientsToTLS()
			finish := func(m *machine) { m.listen = httpsOnly }
			members := r.members()
			if c.mistake == interrupted { // a power failure, with one member done
				r.rollingRestart(members[:1], finish)
				r.crash(members...)
				r.start(members...)
				members = members[1:]
			}
			r.rollingRestart(members, finish)
		}
	},
}

// renewCertificates gives every member a new certificate without a restart.
var renewCertificates = kind{
	name:     "renew-certificates",
	mistakes: []mistake{twice, interrupted},
	weight:   func(m *model) int { return weightIf(m.tls, 2) },
	plan: func(m *model, c *choices) func(*run) {
		c.describe("of %v", m.members)
		return func(r *run) {
			for _, m := range r.members() {
				r.perform(r.pki.cert("member", m.name), c.mistake)
			}
			if c.mistake == interrupted {
				r.installHalfACertificate(r.members()[0])
			}
			for _, m := range r.members() {
				r.install(m, memberCert, r.pki.file(m.name+".crt"))
			}
			r.awaitNewCertificates(r.members()...)
		}
	},
}

// installHalfACertificate leaves a truncated file, as an interrupted copy does. The member must notice it and keep serving.
func (r *run) installHalfACertificate(m *machine) {
	content := r.readFile(r.pki.file(m.name + ".crt"))
	logged := len(m.process.Lines())
	r.writeFile(m, memberCert, content[:len(content)/2])
	r.eventually(Procedure, m.name+" logs that its certificate file is invalid", func(context.Context) error {
		if !strings.Contains(strings.Join(m.process.Lines()[logged:], "\n"), m.file(memberCert)) {
			return errors.New("no line names the file")
		}
		return nil
	})
	r.checkAccess(m)
}

// awaitNewCertificates waits until machines present their newest certificates on both ports.
func (r *run) awaitNewCertificates(machines ...*machine) {
	for _, m := range machines {
		want := r.loadCertificate(m.name)
		for _, address := range []string{m.clientAddr, m.peerAddr} {
			r.eventually(Procedure, fmt.Sprintf("%s presents its new certificate at %s", m, address), func(ctx context.Context) error {
				got, err := r.pki.handshake(ctx, address, want)
				if err == nil && !got.Equal(want.Leaf) {
					err = fmt.Errorf("it presents serial number %x, want %x", got.SerialNumber, want.Leaf.SerialNumber)
				}
				return err
			})
		}
	}
}

// rotateCA replaces the CA in three steps. All earlier certificates become invalid.
var rotateCA = kind{
	name:     "rotate-ca",
	mistakes: []mistake{twice, interrupted},
	weight:   func(m *model) int { return weightIf(m.tls, 2) },
	plan: func(m *model, c *choices) func(*run) {
		m.issueCertificates()
		crashes := pick(c, m.members...)
		c.describe("on %v", m.members)
		return func(r *run) {
			members, oldCA := r.members(), r.pki.file(caCert)
			r.newCA(c.mistake)
			r.issueClients()
			for _, m := range members {
				r.issueMember(m)
				r.install(m, caCert, oldCA, r.pki.file(caCert))
			}
			for _, m := range members {
				for _, address := range []string{m.clientAddr, m.peerAddr} {
					r.eventually(Procedure, fmt.Sprintf("%s trusts the new CA at %s", m, address), func(ctx context.Context) error {
						_, err := r.pki.handshake(ctx, address, r.loadCertificate(m.name))
						return err
					})
				}
			}

			r.moveClientsToTLS()
			for _, m := range members {
				r.installCertificate(m)
				if c.mistake == interrupted && m.name == crashes { // while the members have certificates of both CAs
					r.crash(m)
					r.start(m)
				}
			}
			r.awaitNewCertificates(members...)

			for _, m := range members {
				r.install(m, caCert, r.pki.file(caCert))
				r.install(m, caCRL, r.pki.file(caCRL))
			}
			r.rollingRestart(members, func(*machine) {})
		}
	},
}

// revokeClient revokes the certificate of a person who has a watch open on every member, and issues a new one.
var revokeClient = kind{
	name:     "revoke-client",
	mistakes: []mistake{twice},
	weight:   func(m *model) int { return weightIf(m.tls, 2) },
	plan: func(m *model, c *choices) func(*run) {
		name := pick(c, people...)
		m.certificates[name]++
		c.describe("%s", name)
		return func(r *run) {
			ctx, cancel := context.WithTimeout(context.Background(), 2*timeout)
			defer cancel()
			closed := map[*machine]func() error{}
			for _, m := range r.members() {
				conn := r.connectWith(m, r.pki.configOf(name))
				defer conn.Close()
				closed[m] = r.holdWatch(ctx, m, conn)
			}
			r.revoke("client-"+name, c.mistake, r.members())
			for m, isClosed := range closed {
				r.within(revocationLimit, Revocation, m.name+" closes the connection of "+name, func(context.Context) error { return isClosed() })
			}
			r.issueClient(name)
		}
	},
}

// holdWatch opens a watch stream, which stays open also if the client may not read the key. The result returns nil once the connection
// has been closed.
func (r *run) holdWatch(ctx context.Context, m *machine, c *connection) (closed func() error) {
	var stream pb.Watch_WatchClient
	r.eventually(Access, m.name+" responds to a watch request", func(context.Context) (err error) {
		if stream, err = openWatch(ctx, c, applications[0]+"/", 0); err == nil {
			_, err = stream.Recv()
		}
		return err
	})
	ended := make(chan error, 1)
	go func() {
		var err error
		for err == nil {
			_, err = stream.Recv()
		}
		ended <- err
	}()
	return func() error {
		select {
		case err := <-ended:
			if status.Code(err) != codes.Unavailable {
				r.failf(Revocation, "the watch on %s ended with %v, want a closed connection", m, err)
			}
			return nil
		default:
			return errors.New("the watch is still open")
		}
	}
}

// revoke revokes a certificate and copies the CRL to some machines.
func (r *run) revoke(name string, m mistake, machines []*machine) {
	r.perform(r.pki.cert("revoke", r.pki.file(name+".crt")), m)
	for _, machine := range machines {
		r.install(machine, caCRL, r.pki.file(caCRL))
	}
}

// revokeMember revokes the certificate of a running member. Only the other members get the CRL, because the operator no longer
// controls a compromised machine. Afterwards the member gets a new key and certificate, and catches up.
var revokeMember = kind{
	name:     "revoke-member",
	mistakes: []mistake{twice},
	weight:   func(m *model) int { return weightIf(m.tls && len(m.members) >= 3, 4) },
	plan: func(m *model, c *choices) func(*run) {
		names := pickSome(c, 2, m.members)
		name, leader := names[0], names[1]
		if c.oneIn(3) {
			leader = name
			c.describe("the leader %s", name)
		} else {
			c.scenarios = append(c.scenarios, revokedFollower)
			c.describe("the follower %s", name)
		}
		return func(r *run) {
			revoked := r.machine(name)
			others := without(r.members(), revoked)
			r.moveLeader(r.machine(leader))
			r.awaitServing(revoked) // until it knows the new leader, it looks as if it were cut off
			r.revoke(name, c.mistake, others)
			r.checkCutOff(revoked, others)
			r.installTLS(revoked)
			r.awaitNewCertificates(revoked)
			r.awaitServing(revoked)
		}
	},
}

func (r *run) moveLeader(to *machine) {
	id := r.memberID(to)
	r.eventually(Procedure, to.name+" is the leader", func(context.Context) error {
		if r.leader() == to {
			return nil
		}
		return fmt.Errorf("move-leader: %+v", r.try(r.online("move-leader", id)))
	})
}

// checkCutOff waits until a revoked member misses the leader's heartbeats, and verifies that a later write does not reach it.
func (r *run) checkCutOff(revoked *machine, others []*machine) {
	r.within(revocationLimit, Revocation, "the revoked member "+revoked.name+" is cut off", func(ctx context.Context) error {
		s, err := revoked.admin.Status(ctx, &pb.StatusRequest{})
		if err == nil && s.Leader != 0 {
			err = fmt.Errorf("it still follows leader %x, and is at revision %d", s.Leader, s.Header.Revision)
		}
		return err
	})
	revision := r.writeProbe(others[0])
	for _, m := range others {
		r.read(m, probePrefix, revision) // waits until the member has applied the write
	}
	r.checkRejectsWrite(revoked, "has a revoked certificate")
	if got := r.status(revoked).Header.Revision; got >= revision {
		r.failf(Revocation, "the revoked member %s is at revision %d, and so has received the write at revision %d", revoked, got, revision)
	}
}
