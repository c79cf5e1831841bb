package main

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/proto"
)

// spellJSON sends what clients write and ProtoJSON's encoder does not, and uses the gateway's other paths.
func (r *round) spellJSON() {
	for _, c := range []struct {
		request    proto.Message
		path, body string
	}{
		{&pb.LeaseGrantRequest{}, "/v3/lease/grant", `{"ID": 3000, "TTL": 3600}`},
		{&pb.LeaseGrantRequest{}, "/v3/lease/grant", `{"ID": 9007199254740993, "TTL": 3.6e3}`},
		{&pb.LeaseGrantRequest{}, "/v3/lease/grant", `{"ID": "3001", "TTL": 3600.0}`},
		{&pb.PutRequest{}, "/v3/kv/put", `{"key": "+/8=", "value": "-_8=", "lease": 3000}`},
		{&pb.PutRequest{}, "/v3/kv/put", `{"key": "-_8", "value": "YQ", "prevKv": true, "lease": null}`},
		{&pb.PutRequest{}, "/v3/kv/put", ` {"key": "YQ==", "value": null, "unknown": {"a": [1]}, "retry": null}` + "\n"},
		{&pb.PutRequest{}, "/v3/kv/put", ``},
		{&pb.RangeRequest{}, "/v3/kv/range", `{"key": "AA==", "range_end": "AA==", "limit": 2, "sort_order": 2}`},
		{&pb.RangeRequest{}, "/v3/kv/range", `{"key": "AA==", "rangeEnd": "AA==", "limit": "2", "sort_order": "UNKNOWN"}`},
		{&pb.RangeRequest{}, "/v3beta/kv/range", `{"key": "YQ=="}`},
		{&pb.RangeRequest{}, "/v3/kv/range?limit=1", `{"key": "YQ=="}`},
		{&pb.TxnRequest{}, "/v3/kv/txn", `{"compare": [{"key": "YQ==", "target": "MOD", "mod_revision": 0}], "success": null}`},
		{&pb.TxnRequest{}, "/v3/kv/txn", `{}`},
		{&pb.LeaseKeepAliveRequest{}, "/v3/lease/keepalive", `{"ID": 3000}`},
		{&pb.LeaseTimeToLiveRequest{}, "/v3/kv/lease/timetolive", `{"ID": 3000, "keys": true}`},
		{&pb.LeaseLeasesRequest{}, "/v3/kv/lease/leases", ``},
		{&pb.LeaseRevokeRequest{}, "/v3/kv/lease/revoke", `{"ID": 3000}`},
		{&pb.MemberListRequest{}, "/v3/cluster/member/list", ``},
	} {
		r.callBy(rawJSON{"POST", c.path, c.body}, c.request)
	}
}

// malformJSON compares the status, the code and the names of the members. The texts come from the parser, not from the protocol.
func (r *round) malformJSON() {
	ctx, cancel := context.WithTimeout(r.ctx, patience)
	defer cancel()
	for _, request := range []rawJSON{
		{"POST", "/v3/kv/put", `{"key": `},
		{"POST", "/v3/kv/put", `[]`},
		{"POST", "/v3/kv/put", `{"key": "not base64!"}`},
		{"POST", "/v3/kv/put", `{"key": 1}`},
		{"POST", "/v3/kv/put", `{"key": "YQ==", "lease": "one"}`},
		{"POST", "/v3/kv/put", `{"key": "YQ==", "lease": 1.5}`},
		{"POST", "/v3/kv/put", `{"key": "YQ==", "lease": "9223372036854775808"}`},
		{"POST", "/v3/kv/put", `{"key": "YQ==", "prev_kv": "yes"}`},
		{"POST", "/v3/kv/txn", `{"success": {}}`},
		{"POST", "/v3/kv/unknown", `{}`},
		{"GET", "/v3/kv/range", ``},
		{"GET", "/version", ``},
		{"GET", "/health", ``},
	} {
		var summaries both[string]
		for side, server := range r.servers {
			reply, err := request.do(ctx, server)
			if err != nil {
				r.abort("%s did not answer %v: %w", sideNames[side], request, err)
			}
			var body map[string]any
			err = json.NewDecoder(reply.Body).Decode(&body)
			reply.Body.Close()
			normaliseError(body)
			summaries[side] = fmt.Sprintf("HTTP %d, JSON %t, members %v, code %v, health %v",
				reply.StatusCode, err == nil, slices.Sorted(maps.Keys(body)), body["code"], body["health"])
		}
		r.jsonAnswers++
		r.compareTexts(request, summaries)
	}
}
