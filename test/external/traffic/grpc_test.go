package traffic_test

import (
	"context"
	"errors"
	"io"
	"net/http"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
)

type message = wrapperspb.BytesValue

func (s shape) desc() grpc.StreamDesc {
	return grpc.StreamDesc{StreamName: string(s), ClientStreams: s == clientStream || s == twoWay, ServerStreams: s == serverStream || s == twoWay}
}

// A grpcStream is either side of a call.
type grpcStream interface {
	SendMsg(m any) error
	RecvMsg(m any) error
}

func grpcEnd(s grpcStream) end {
	return end{
		send: func(b []byte) error { return s.SendMsg(wrapperspb.Bytes(b)) },
		receive: func() ([]byte, error) {
			var m message

			err := s.RecvMsg(&m)

			return m.GetValue(), fromGRPC(err)
		},
	}
}

func fromGRPC(err error) error {
	if err == nil || errors.Is(err, io.EOF) {
		return err
	}

	s := status.Convert(err)
	f := &failure{Code: s.Code(), Message: s.Message()}

	for _, detail := range s.Details() {
		text, _ := detail.(*wrapperspb.StringValue)
		f.Details = append(f.Details, text.GetValue())
	}

	return f
}

func toGRPC(err error) error {
	f, ok := errors.AsType[*failure](err)
	if !ok {
		return err
	}

	s := status.New(f.Code, f.Message)
	for _, detail := range f.Details {
		s, _ = s.WithDetails(wrapperspb.String(detail))
	}

	return s.Err()
}

func headerOf(md metadata.MD) http.Header {
	h := http.Header{}
	for name, values := range md {
		h[http.CanonicalHeaderKey(name)] = values
	}

	return h
}

// grpcHandler serves all shapes with grpc-go.
func grpcHandler(handle func(context.Context, *callee) error) http.Handler {
	run := func(ctx context.Context, e end) error {
		md, _ := metadata.FromIncomingContext(ctx)

		return toGRPC(handle(ctx, &callee{
			end: e, request: headerOf(md),
			addHeader:  func(name, value string) { grpc.SetHeader(ctx, metadata.Pairs(name, value)) },
			addTrailer: func(name, value string) { grpc.SetTrailer(ctx, metadata.Pairs(name, value)) },
		}))
	}

	service := &grpc.ServiceDesc{ServiceName: serviceName, Methods: []grpc.MethodDesc{{
		MethodName: string(unary),
		Handler: func(_ any, ctx context.Context, decode func(any) error, _ grpc.UnaryServerInterceptor) (any, error) {
			var request, response message
			if err := decode(&request); err != nil {
				return nil, err
			}

			return &response, run(ctx, end{send: into(&response), receive: once(func() (*message, error) { return &request, nil })})
		},
	}}}

	for _, s := range []shape{clientStream, serverStream, twoWay} {
		desc := s.desc()
		desc.Handler = func(_ any, stream grpc.ServerStream) error { return run(stream.Context(), grpcEnd(stream)) }
		service.Streams = append(service.Streams, desc)
	}

	server := grpc.NewServer()
	server.RegisterService(service, nil)

	return server
}

// into is the sending function of a side that has a single message.
func into(m *message) func([]byte) error {
	return func(b []byte) error {
		m.Value = b

		return nil
	}
}

// once is the receiving function of a side that gets a single message.
func once(get func() (*message, error)) func() ([]byte, error) {
	done := false

	return func() ([]byte, error) {
		if done {
			return nil, io.EOF
		}

		done = true
		m, err := get()

		return m.GetValue(), err
	}
}

func grpcClient(t *testing.T, to target) client {
	t.Helper()

	security := insecure.NewCredentials()
	if to.tls != nil {
		security = credentials.NewTLS(to.tls)
	}

	conn, err := grpc.NewClient("passthrough:///"+to.addr, grpc.WithTransportCredentials(security), grpc.WithNoProxy())
	fleettest.Must(t, err)
	t.Cleanup(func() { conn.Close() })

	return func(ctx context.Context, s shape, header http.Header) (*caller, error) {
		md := metadata.MD{}
		for name, values := range header {
			md.Set(name, values...)
		}

		stream, err := conn.NewStream(metadata.NewOutgoingContext(ctx, md), new(s.desc()), s.path())
		if err != nil {
			return nil, err
		}

		return &caller{end: grpcEnd(stream), closeSend: func() { stream.CloseSend() }, metadata: func() (http.Header, http.Header) {
			md, _ := stream.Header()

			return headerOf(md), headerOf(stream.Trailer())
		}}, nil
	}
}
