//go:build e2e

package routers_test

import (
	"context"
	"errors"
	"net/http"
	"testing"

	"connectrpc.com/connect"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/health"
	pb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"
)

const method = pb.Health_Check_FullMethodName

func grpcServer(code codes.Code) http.Handler {
	server := grpc.NewServer(grpc.UnaryInterceptor(func(context.Context, any, *grpc.UnaryServerInfo, grpc.UnaryHandler) (any, error) {
		return &pb.HealthCheckResponse{}, status.Error(code, "planted")
	}))
	pb.RegisterHealthServer(server, health.NewServer())

	return server
}

func connectServer(code connect.Code) http.Handler {
	return connect.NewUnaryHandlerSimple(method, func(context.Context, *pb.HealthCheckRequest) (*pb.HealthCheckResponse, error) {
		if code != 0 {
			return nil, connect.NewError(code, errors.New("planted"))
		}

		return &pb.HealthCheckResponse{}, nil
	})
}

func TestMethodsAreJudgedByTheirStatus(t *testing.T) {
	t.Parallel()

	transport := &http.Transport{Protocols: &http.Protocols{}}
	transport.Protocols.SetUnencryptedHTTP2(true)
	t.Cleanup(transport.CloseIdleConnections)

	for name, tt := range map[string]struct {
		old, next http.Handler
		protocol  connect.ClientOption
		symptom   string
	}{
		"grpc-go fails":       {grpcServer(codes.OK), grpcServer(codes.Internal), connect.WithGRPC(), "failed.*INTERNAL"},
		"grpc-go refuses":     {grpcServer(codes.OK), grpcServer(codes.Unauthenticated), connect.WithGRPC(), "rejected.*UNAUTHENTICATED"},
		"grpc-go lacks it":    {grpcServer(codes.OK), grpc.NewServer(), connect.WithGRPC(), "was missing"},
		"Connect":             {connectServer(0), connectServer(connect.CodeInternal), connect.WithClientOptions(), "failed.*500"},
		"Connect as gRPC":     {connectServer(0), connectServer(connect.CodeInternal), connect.WithGRPC(), "failed.*INTERNAL"},
		"Connect as gRPC-Web": {connectServer(0), connectServer(connect.CodeInternal), connect.WithGRPCWeb(), "failed.*INTERNAL"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()

			rollsBack(t, tt.old, tt.next, "rpc "+method+" "+tt.symptom, func(addr, client string) {
				request := connect.NewRequest(&pb.HealthCheckRequest{})
				request.Header().Set("X-Forwarded-For", client)

				connect.NewClient[pb.HealthCheckRequest, pb.HealthCheckResponse](&http.Client{Transport: transport}, "http://"+addr+method, tt.protocol).
					CallUnary(t.Context(), request)
			})
		})
	}
}
