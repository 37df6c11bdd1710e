package server

import (
	"strings"

	"github.com/quorumkv/quorumkv/server/internal/tracing"
)

func (c *Config) tracing() tracing.Config {
	return tracing.Config{
		Address: c.DistributedTracingAddress, ServiceName: c.DistributedTracingServiceName, InstanceID: c.DistributedTracingInstanceID,
		SamplingRate: c.DistributedTracingSamplingRate,
	}
}

// checkTracing checks the settings only if tracing is enabled, as etcd does. The address may be any gRPC target, such as unix:///path.
func (c *Config) checkTracing(found *problems) {
	if !c.EnableDistributedTracing {
		return
	}
	if rate := c.DistributedTracingSamplingRate; rate < 0 || rate > tracing.SampleAll {
		found.add("distributed-tracing-sampling-rate", "%d is out of range: give a number of requests per million, from 0 to %d",
			rate, tracing.SampleAll)
	}
	if a := c.DistributedTracingAddress; a == "" || strings.HasPrefix(a, "http://") || strings.HasPrefix(a, "https://") {
		found.add("distributed-tracing-address", "%q is not a gRPC address: give the collector's host and port, such as %s",
			a, tracing.DefaultAddress)
	}
}
