package settings

import "github.com/quorumkv/quorumkv/server"

// diagnosticSettings are the settings of the slow-request log and of tracing.
var diagnosticSettings = []setting{
	{"warning-unary-request-duration", kindDuration, "log a warning for a request that takes longer than this",
		func(c *server.Config) value { return durationValue{&c.WarningUnaryRequestDuration} }},
	{"warning-apply-duration", kindDuration, "log a warning for a request that spends longer than this on applying a write or reading keys",
		func(c *server.Config) value { return durationValue{&c.WarningApplyDuration} }},
	{"enable-distributed-tracing", kindSwitch, "export OpenTelemetry spans of client requests",
		func(c *server.Config) value { return switchValue{&c.EnableDistributedTracing} }},
	{"distributed-tracing-address", "address", "host:port of the OpenTelemetry collector (OTLP over gRPC, without TLS)",
		func(c *server.Config) value { return textValue{&c.DistributedTracingAddress} }},
	{"distributed-tracing-service-name", "name", "service name in the spans; use the same on all members",
		func(c *server.Config) value { return textValue{&c.DistributedTracingServiceName} }},
	{"distributed-tracing-instance-id", "id", "service instance ID in the spans; use a different one on each member",
		func(c *server.Config) value { return textValue{&c.DistributedTracingInstanceID} }},
	{"distributed-tracing-sampling-rate", "samples", "number of requests per million to trace; a request with a trace context follows " +
		"its caller's decision instead",
		func(c *server.Config) value { return numberValue[int64]{&c.DistributedTracingSamplingRate} }},
}
