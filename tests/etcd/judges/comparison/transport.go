package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"reflect"

	"github.com/quorate/quorate/tests/etcd/judges/cluster"
	"google.golang.org/grpc"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
)

// answer is a response or a failure.
type answer struct {
	response proto.Message
	// failure has the code and the text of an error.
	failure string
}

func (a answer) String() string {
	if a.response == nil {
		return a.failure
	}
	return describe(a.response)
}

// transport sends a request, and returns a function that waits for the next answer.
type transport interface {
	send(ctx context.Context, to *cluster.Member, request proto.Message) (next func() answer)
}

type grpcTransport struct{}

func (grpcTransport) String() string { return "gRPC" }

func (grpcTransport) send(ctx context.Context, to *cluster.Member, request proto.Message) func() answer {
	m := methodOf(request)
	stream, err := to.Conn.NewStream(ctx, &grpc.StreamDesc{ServerStreams: m.streams, ClientStreams: m.streams}, m.grpc)
	if err != nil {
		return func() answer { return grpcFailure(err) }
	}
	// RecvMsg reports the cause of a failure to send.
	_ = stream.SendMsg(unwrap(request))
	_ = stream.CloseSend()
	return func() answer {
		response := m.response.ProtoReflect().New().Interface()
		if err := stream.RecvMsg(response); err != nil {
			return grpcFailure(err)
		}
		return answer{response: response}
	}
}

func grpcFailure(err error) answer {
	s := status.Convert(err)
	return answer{failure: fmt.Sprintf("error %v: %s", s.Code(), s.Message())}
}

// jsonTransport uses the JSON gateway, with one of the spellings that ProtoJSON allows.
type jsonTransport struct{ spelling protojson.MarshalOptions }

func (t jsonTransport) String() string {
	return fmt.Sprintf("JSON (snake case %t, numeric enums %t, defaults %t)",
		t.spelling.UseProtoNames, t.spelling.UseEnumNumbers, t.spelling.EmitUnpopulated)
}

func (t jsonTransport) send(ctx context.Context, to *cluster.Member, request proto.Message) func() answer {
	body, err := t.spelling.Marshal(unwrap(request))
	if err != nil {
		return func() answer { return answer{failure: err.Error()} }
	}
	m := methodOf(request)
	return rawJSON{http.MethodPost, m.path, string(body)}.send(ctx, to, request)
}

// rawJSON sends a given text. The request only names the method.
type rawJSON struct{ verb, path, body string }

func (t rawJSON) String() string { return fmt.Sprintf("%s %s %#q", t.verb, t.path, t.body) }

// The client has no proxy.
var httpClient = http.Client{Transport: &http.Transport{}}

func (t rawJSON) do(ctx context.Context, to *cluster.Member) (*http.Response, error) {
	request, err := http.NewRequestWithContext(ctx, t.verb, "http://"+to.Endpoint+t.path, bytes.NewReader([]byte(t.body)))
	if err != nil {
		return nil, err
	}
	return httpClient.Do(request)
}

func (t rawJSON) send(ctx context.Context, to *cluster.Member, request proto.Message) func() answer {
	m := methodOf(request)
	var reply *http.Response
	var decoder *json.Decoder
	return func() answer {
		if reply == nil {
			var err error
			if reply, err = t.do(ctx, to); err != nil {
				return answer{failure: err.Error()}
			}
			context.AfterFunc(ctx, func() { reply.Body.Close() })
			decoder = json.NewDecoder(reply.Body)
		}
		var body map[string]any
		if err := decoder.Decode(&body); err != nil {
			return answer{failure: fmt.Sprintf("HTTP %d: %v", reply.StatusCode, err)}
		}
		if !m.streams {
			// Frees the connection for the next request.
			_, _ = io.Copy(io.Discard, reply.Body)
		}
		kind := reply.Header.Get("Content-Type")
		if reply.StatusCode != http.StatusOK || kind != "application/json" || m.streams && body["result"] == nil {
			normaliseError(body)
			return answer{failure: fmt.Sprintf("HTTP %d, %s: %s", reply.StatusCode, kind, encode(body))}
		}
		if m.streams {
			return parseResponse(body["result"], m)
		}
		return parseResponse(body, m)
	}
}

// parseResponse demands etcd's spelling: snake case, 64-bit numbers as strings, enums by name, and no defaults.
func parseResponse(body any, m method) answer {
	response := m.response.ProtoReflect().New().Interface()
	if err := protojson.Unmarshal(encode(body), response); err != nil {
		return answer{failure: fmt.Sprintf("%v in %s", err, encode(body))}
	}
	var canonical any
	text, err := protojson.MarshalOptions{UseProtoNames: true}.Marshal(response)
	if err != nil || json.Unmarshal(text, &canonical) != nil || !reflect.DeepEqual(body, canonical) {
		return answer{failure: fmt.Sprintf("wrong spelling: %s instead of %s", encode(body), encode(canonical))}
	}
	return answer{response: response}
}

// encode sorts the members of objects. It cannot fail for decoded JSON.
func encode(value any) []byte {
	text, _ := json.Marshal(value)
	return text
}
