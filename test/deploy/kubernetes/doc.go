// Package kubernetes tests QuorumKV as the store of Kubernetes' control plane, with the programs of a Kubernetes release.
package kubernetes
