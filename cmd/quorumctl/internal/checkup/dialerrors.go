package checkup

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/quorumkv/quorumkv/internal/wire/diagrpc"
)

// dialError records why the connection to an endpoint fails. gRPC tells a call that waits for the connection only at its deadline, and
// the check ends earlier if other endpoints respond.
type dialError struct{ message atomic.Value }

func (d *dialError) intercept(ctx context.Context, method string, req, reply any, conn *grpc.ClientConn, invoke grpc.UnaryInvoker,
	opts ...grpc.CallOption) error {
	err := invoke(ctx, method, req, reply, conn, append(slices.Clip(opts), grpc.WaitForReady(false))...)
	if status.Code(err) == codes.Unavailable {
		d.message.Store(status.Convert(err).Message())
		err = invoke(ctx, method, req, reply, conn, opts...)
	}
	if err == nil {
		d.message.Store("")
	}
	return err
}

// addTo reports a TLS error as a finding. Any other error only explains why a member is unreachable.
func (d *dialError) addTo(r *diagrpc.Report, endpoint string) {
	message, _ := d.message.Load().(string)
	problem := fmt.Sprintf("The connection to %s fails: %s.", endpoint, message)
	i := slices.IndexFunc(r.Findings, func(f diagrpc.Finding) bool { return f.Rule == "member-down" || f.Rule == "quorum-lost" })
	if strings.Contains(message, "tls: ") {
		add(r, len(r.Findings), diagrpc.Finding{
			Severity: diagrpc.Warning, Rule: "certificate", Link: diagrpc.ManualURL + "tls.md#renew-a-certificate", Problem: problem,
			Next: "A server is running there. Check that its TLS certificate is valid for that address, and that both sides use the same CA.",
		})
	} else if message != "" && i >= 0 {
		r.Findings[i].Problem += " " + problem
	}
}
