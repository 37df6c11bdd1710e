// Package kubernetes tests QuorumKV as the store of Kubernetes' control plane, with the programs of a Kubernetes release.
//
// The tests do not cover kubelets, controllers or hours of load.
package kubernetes
