// Package containers tests the container image, and drills the cluster of deploy/docker-compose.yml. The Docker engine cuts the network, so
// the members take no part in the fault, as they do with fault rules.
//
// "make suite NAME=drills-docker" starts the cluster with docker.sh, runs the tests, and removes the cluster.
package containers
