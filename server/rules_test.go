package server

import (
	"context"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/hashicorp/go-hclog"
	"github.com/prometheus/client_golang/prometheus"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// Everything that a member serves to clients has a rule, and no rule is for anything else.
func TestRulesAreComplete(t *testing.T) {
	cfg := testConfig()
	cfg.registry, cfg.EnablePprof, cfg.EnableUI = prometheus.NewRegistry(), true, true
	cfg.drills = newDrills(testDrillToken, cfg.registry, hclog.NewNullLogger())
	a := testAPI(t, newSoloNode(t), cfg)

	methods := map[string]bool{}
	for _, s := range []*grpc.Server{newGRPCServer(a), newInProcessServer(a)} {
		defer s.Stop()
		for service, info := range s.GetServiceInfo() {
			for _, m := range info.Methods {
				methods["/"+service+"/"+m.Name] = true
			}
		}
	}
	if diff := cmp.Diff(names(methodRules), names(methods)); diff != "" {
		t.Errorf("methods (-with a rule +served):\n%s", diff)
	}
	served := a.endpoints()
	maps.Copy(served, a.observation())
	maps.Copy(served, a.pages(true))
	if diff := cmp.Diff(names(routeRules), names(served)); diff != "" {
		t.Errorf("HTTP routes (-with a rule +served):\n%s", diff)
	}
}

func names[T any](m map[string]T) []string { return slices.Sorted(maps.Keys(m)) }

// Rules have the paths that etcd's protobuf files give to its methods.
func TestRulesHaveThePathsOfTheGateway(t *testing.T) {
	services := pb.File_rpc_proto.Services()
	for i := range services.Len() {
		methods := services.Get(i).Methods()
		for j := range methods.Len() {
			m := methods.Get(j)
			name := "/" + string(m.Parent().FullName()) + "/" + string(m.Name())
			if got, want := methodRules[name].paths, strings.Join(gatewayPaths(m), " "); got != want {
				t.Errorf("%s has %q, want %q", name, got, want)
			}
		}
	}
}

// gatewayPaths reads the option google.api.http.
func gatewayPaths(m protoreflect.MethodDescriptor) (paths []string) {
	m.Options().ProtoReflect().Range(func(option protoreflect.FieldDescriptor, v protoreflect.Value) bool {
		if option.FullName() != "google.api.http" {
			return true
		}
		fields := v.Message().Descriptor().Fields()
		post := fields.ByName("post")
		paths = append(paths, v.Message().Get(post).String())
		others := v.Message().Get(fields.ByName("additional_bindings")).List()
		for i := range others.Len() {
			paths = append(paths, others.Get(i).Message().Get(post).String())
		}
		return false
	})
	return paths
}

func TestWithoutARuleNothingIsServed(t *testing.T) {
	unruled := func(s *grpc.Server) {
		s.RegisterService(&grpc.ServiceDesc{
			ServiceName: "test.New",
			HandlerType: (*any)(nil),
			Methods: []grpc.MethodDesc{{MethodName: "Unary", Handler: func(
				_ any, ctx context.Context, decode func(any) error, interceptor grpc.UnaryServerInterceptor,
			) (any, error) {
				r := new(pb.RangeRequest)
				if err := decode(r); err != nil {
					return nil, err
				}
				return interceptor(ctx, r, &grpc.UnaryServerInfo{FullMethod: "/test.New/Unary"}, func(context.Context, any) (any, error) {
					return new(pb.RangeResponse), nil
				})
			}}},
			Streams: []grpc.StreamDesc{{StreamName: "Stream", ServerStreams: true, Handler: func(_ any, s grpc.ServerStream) error {
				return s.SendMsg(new(pb.RangeResponse))
			}}},
		}, nil)
	}
	conn, ctx := serve(t, newSoloNode(t), testConfig(), unruled).dial(t), testContext(t)
	check := func(method string, err error) {
		t.Helper()
		if status.Code(err) != codes.Unimplemented || !strings.Contains(err.Error(), method+" is not served: it has no rule") {
			t.Errorf("%s: %v", method, err)
		}
	}
	check("/test.New/Unary", conn.Invoke(ctx, "/test.New/Unary", new(pb.RangeRequest), new(pb.RangeResponse)))
	stream, err := conn.NewStream(ctx, &grpc.StreamDesc{ServerStreams: true}, "/test.New/Stream")
	if err == nil {
		err = stream.SendMsg(new(pb.RangeRequest))
	}
	if err == nil {
		err = stream.RecvMsg(new(pb.RangeResponse))
	}
	check("/test.New/Stream", err)

	answer := http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})
	mux := routes{"/new": answer, "/health": answer}.mux()
	for path, want := range map[string]string{"/new": "", "/health": "/health"} {
		if _, pattern := mux.Handler(&http.Request{Method: http.MethodGet, URL: &url.URL{Path: path}}); pattern != want {
			t.Errorf("%s leads to route %q, want %q", path, pattern, want)
		}
	}
}

// What clients may ask for, and a method or a path that is not there, finds room like any other.
func TestKindOf(t *testing.T) {
	for call, want := range map[string]kind{
		pb.KV_Put_FullMethodName:             ordinary,
		pb.Watch_Watch_FullMethodName:        lasting,
		pb.Maintenance_Status_FullMethodName: forOperators,
		"/v3/kv/lease/revoke":                ordinary,
		"/v3/watch":                          lasting,
		"/v3/kv/compaction":                  forOperators,
		"/metrics?name[]=up":                 forOperators,
		"/debug/pprof/heap?debug=1":          forOperators,
		"/v3/maintenance/none":               ordinary,
		"/none":                              ordinary,
		"none":                               ordinary,
		"":                                   ordinary,
	} {
		if got := kindOf(call); got != want {
			t.Errorf("%q: %d, want %d", call, got, want)
		}
	}
}
