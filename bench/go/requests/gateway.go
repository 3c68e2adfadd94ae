package main

import (
	"bufio"
	"bytes"
	"context"
	"encoding/base64"
	"io"
	"log"
	"net/http"
	"strconv"
	"sync"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
)

// A gateway sends the calls of one caller as JSON over HTTP/1.1, to its endpoints in turn. So one workload serves both protocols.
type gateway struct {
	client    http.Client
	endpoints []string
	sent      int
	body      bytes.Buffer
}

func newGateway(endpoints ...string) *gateway {
	return &gateway{client: http.Client{Transport: &http.Transport{}}, endpoints: endpoints}
}

var token = sync.OnceValue(func() string {
	return must(newClient().Authenticate(ctx, userName(), password)).Token
})

func (g *gateway) send(method, path string, body []byte) io.ReadCloser {
	g.sent++
	request := must(http.NewRequest(method, g.endpoints[g.sent%len(g.endpoints)]+path, bytes.NewReader(body)))
	if userName() != "" {
		request.Header.Set("Authorization", token())
	}
	response := must(g.client.Do(request))
	if response.StatusCode != http.StatusOK {
		log.Fatalf("%s: %s: %s", path, response.Status, bytes.TrimSpace(g.read(response.Body)))
	}
	return response.Body
}

func (g *gateway) post(method string, request any) io.ReadCloser {
	return g.send("POST", job.JSONPaths[method], must(protojson.Marshal(request.(proto.Message))))
}

// The result of read is valid until the next call.
func (g *gateway) read(body io.ReadCloser) []byte {
	defer body.Close()
	g.body.Reset()
	must(g.body.ReadFrom(body))
	return g.body.Bytes()
}

func (g *gateway) Invoke(_ context.Context, method string, request, response any, _ ...grpc.CallOption) error {
	text := g.read(g.post(method, request))
	if list, isList := response.(*pb.RangeResponse); isList {
		return decodeList(text, list)
	}
	return protojson.Unmarshal(text, response.(proto.Message))
}

// decodeList reads the pairs by hand. protojson would take longer than the servers, and so hide the difference between them.
func decodeList(text []byte, list *pb.RangeResponse) error {
	before, rest, hasPairs := bytes.Cut(text, []byte("["))
	if !hasPairs {
		return protojson.Unmarshal(text, list)
	}
	pairs, after, _ := bytes.Cut(rest, []byte("]"))
	check(protojson.Unmarshal(bytes.Join([][]byte{before, after}, []byte("[]")), list))
	for object := range bytes.SplitSeq(bytes.TrimSuffix(pairs, []byte("}")), []byte("},")) {
		list.Kvs = append(list.Kvs, &mvccpb.KeyValue{
			Key:         must(base64.StdEncoding.AppendDecode(nil, field(object, `"key":"`))),
			Value:       must(base64.StdEncoding.AppendDecode(nil, field(object, `"value":"`))),
			ModRevision: must(strconv.ParseInt(string(field(object, `"mod_revision":"`)), 10, 64)),
		})
	}
	return nil
}

func field(object []byte, start string) []byte {
	_, rest, _ := bytes.Cut(object, []byte(start))
	content, _, _ := bytes.Cut(rest, []byte(`"`))
	return content
}

func (g *gateway) NewStream(_ context.Context, _ *grpc.StreamDesc, method string, _ ...grpc.CallOption) (grpc.ClientStream, error) {
	return &stream{gateway: g, method: method}, nil
}

// A stream makes an HTTP request for each message, and gets a line for each response.
type stream struct {
	grpc.ClientStream
	gateway *gateway
	method  string
	lines   *bufio.Reader
}

func (s *stream) SendMsg(request any) error {
	if s.lines != nil {
		// The connection can be used again after the end of its response.
		must(io.Copy(io.Discard, s.lines))
	}
	s.lines = bufio.NewReader(s.gateway.post(s.method, request))
	return nil
}

func (s *stream) CloseSend() error { return nil }

func (s *stream) RecvMsg(response any) error {
	line, err := s.lines.ReadBytes('\n')
	if err != nil {
		return err
	}
	result, isResult := bytes.CutPrefix(line, []byte(`{"result":`))
	if !isResult {
		log.Fatalf("%s: %s", s.method, bytes.TrimSpace(line))
	}
	return protojson.Unmarshal(bytes.TrimSuffix(result, []byte("}\n")), response.(proto.Message))
}
