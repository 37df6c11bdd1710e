package settings

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"go.etcd.io/etcd/client/pkg/v3/srv"

	"github.com/quorumkv/quorumkv/internal/cli/trust"
	"github.com/quorumkv/quorumkv/internal/cli/values"
	"github.com/quorumkv/quorumkv/internal/wire/peerurl"
	"github.com/quorumkv/quorumkv/server"
)

// lookupSRV has the signature of srv.GetClient. Unlike srv.GetCluster, that function returns every record, even if its target does not
// resolve yet. Skipping such a record would bootstrap a smaller, separate cluster.
type lookupSRV func(service, domain, serviceName string) (*srv.SRVClients, error)

// A DiscoveryError means that the initial cluster could not be determined. Unlike a mistake in the configuration, it may be temporary.
type DiscoveryError struct{ error }

func (e DiscoveryError) Unwrap() error { return e.error }

// discoverySettings are the settings of DNS discovery. They have no field in server.Config, because discover turns them into InitialCluster.
var discoverySettings = []setting{
	{"discovery-srv", "domain", "bootstrap with the members in this domain's DNS SRV records instead of --initial-cluster; " +
		"ignored once this member has data", func(*server.Config) value { return textValue{new(string)} }},
	{"discovery-srv-name", "suffix", "suffix of the SRV service name, which separates several clusters in one domain",
		func(*server.Config) value { return textValue{new(string)} }},
}

// discover sets the initial cluster from DNS SRV records, if the member needs one.
func (l *loader) discover(lookup lookupSRV) error {
	domain, suffix := l.taken["discovery-srv"], l.taken["discovery-srv-name"].text
	if domain.text == "" {
		if suffix != "" {
			l.idle.add("discovery-srv-name", "it applies only with --discovery-srv")
		}
		return nil
	}
	if len(l.cfg.Join) > 0 {
		return nil
	}
	if found, err := inspect(l.cfg.DataDir); err != nil {
		return DiscoveryError{err}
	} else if found != noData {
		return nil
	}
	if listed := l.taken["initial-cluster"]; listed.by == operator {
		return fmt.Errorf("%s and %s both give the initial members: remove one of them", domain.where, listed.where)
	}
	records, err := lookup("etcd-server", domain.text, suffix)
	if err == nil && len(records.Endpoints) == 0 {
		err = errors.New("there are no SRV records")
	}
	if err == nil {
		err = l.verifyRecords(records.Endpoints, domain.text)
	}
	if err == nil {
		err = l.useRecords(records.Endpoints)
	}
	if err != nil {
		return DiscoveryError{fmt.Errorf("%s %s: %w. Correct the DNS records, or list the members in --initial-cluster instead",
			domain.where, domain.text, err)}
	}
	return nil
}

// verifyRecords keeps a forged DNS response from adding a stranger to a cluster with TLS.
func (l *loader) verifyRecords(endpoints []string, domain string) error {
	if slices.ContainsFunc(l.cfg.AdvertisePeerURLs, func(u url.URL) bool { return u.Scheme != "https" }) {
		return nil
	}
	ownCA := l.cfg.PeerTLS.TrustedCAFile != "" || l.cfg.PeerTLS.Auto
	for _, endpoint := range endpoints {
		if !trust.IsVerifiableRecord(endpoint, domain, ownCA) {
			return fmt.Errorf("the record %q cannot be verified: it needs TLS, and either a host in the domain or --peer-trusted-ca-file", endpoint)
		}
	}
	return nil
}

// useRecords makes each record a member. The other members are named by their URLs until they announce their names.
func (l *loader) useRecords(endpoints []string) error {
	var urls []url.URL
	var texts []string
	for _, endpoint := range endpoints {
		u, err := values.URL(endpoint)
		if err != nil {
			return fmt.Errorf("invalid SRV record: %w", err)
		}
		u.Host = strings.Replace(u.Host, ".:", ":", 1) // the targets of SRV records end with a dot
		if !slices.Contains(texts, u.String()) {
			urls, texts = append(urls, u), append(texts, u.String())
		}
	}
	advertised := JoinURLs(l.cfg.AdvertisePeerURLs)
	self := peerurl.Index(context.Background(), texts, func(u string) []string { return []string{u} }, strings.Split(advertised, ","))
	if self < 0 && l.cfg.InitialClusterState != server.ClusterStateAuto {
		return fmt.Errorf("no SRV record (%s) matches --initial-advertise-peer-urls %s", strings.Join(texts, ", "), advertised)
	}
	l.cfg.InitialCluster = nil
	for i, u := range urls {
		member := server.InitialMember{Name: texts[i], PeerURLs: []url.URL{u}}
		if i == self {
			member.Name = l.cfg.Name
		}
		l.cfg.InitialCluster = append(l.cfg.InitialCluster, member)
	}
	return nil
}

// rejectDiscovery refuses a setting of etcd's discovery service, unless the member has data: then etcd ignores the setting too.
func (l *loader) rejectDiscovery(name, where string) {
	if found, err := inspect(l.cfg.DataDir); err == nil && found != noData {
		l.idle.add(name, "discovery applies only to a member without data")
		return
	}
	l.problems = append(l.problems, unsupported(where, adviceDiscovery))
}
