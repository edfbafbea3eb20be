// Does the job of generated-clients.full.test.ts through a client from oapi-codegen.
package main

import (
	"context"
	"fmt"
	"os"
)

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func succeeded[Response interface{ StatusCode() int }](response Response, err error) Response {
	check(err)
	if response.StatusCode() >= 300 {
		panic(fmt.Sprintf("%s", any(response)))
	}
	return response
}

func pointer[Value any](value Value) *Value {
	return &value
}

func expectTexts(page *MessagePage, expected string) {
	texts := ""
	for _, message := range page.Messages {
		texts += *message.Text
	}
	if texts != expected {
		panic(fmt.Sprintf("read %q instead of %q", texts, expected))
	}
}

func main() {
	ctx := context.Background()
	client, err := NewClientWithResponses(os.Args[1])
	check(err)

	batch := PublishRequest{Messages: []PublishMessage{{Text: pointer("a")}, {Text: pointer("b")}}}
	succeeded(client.PublishMessagesWithResponse(ctx, "s", nil, batch))
	later := PublishRequest{Messages: []PublishMessage{{Json: map[string]int{"id": 1}, DelayMs: pointer(3_600_000)}}}
	succeeded(client.PublishMessagesWithResponse(ctx, "s", nil, later))

	read := func(parameters *ReadMessagesParams) *MessagePage {
		return succeeded(client.ReadMessagesWithResponse(ctx, "s", parameters)).JSON200
	}
	var from ReadMessagesParamsFrom
	var wait ReadMessagesParamsWait
	var until ReadMessagesParamsUntil
	check(from.FromReadMessagesParamsFrom1(1))
	check(wait.FromReadMessagesParamsWait0(1))
	check(until.FromReadMessagesParamsUntil1("2200-01-01T00:00:00+01:00"))
	expectTexts(read(nil), "ab")
	expectTexts(read(&ReadMessagesParams{From: &from, Wait: &wait, Until: &until}), "b")
	expectTexts(succeeded(client.ReadMessagesByBodyWithResponse(ctx, "s", nil, ReadMessagesByBodyJSONRequestBody{})).JSON200, "ab")
	page := read(&ReadMessagesParams{Consumer: pointer("audit"), Limit: pointer(1)})
	var commit ReadMessagesParamsCommit
	check(commit.FromReadMessagesParamsCommit0(page.Cursor))
	expectTexts(read(&ReadMessagesParams{Consumer: pointer("audit"), Commit: &commit}), "b")

	received := succeeded(client.ReceiveWithResponse(ctx, "s", "g", nil, ReceiveRequest{})).JSON200
	succeeded(client.AcknowledgeClaimWithResponse(ctx, "s", "g", nil, AcknowledgeClaimJSONRequestBody{Claim: *received.Claim}))

	succeeded(client.ChangeStreamWithResponse(ctx, "s", nil, StreamSettings{MaxLength: pointer(5)}))
	succeeded(client.ChangeQueueWithResponse(ctx, "q", nil, QueueSettings{MaxLength: pointer(5)}))
	succeeded(client.ChangeGroupWithResponse(ctx, "s", "g", nil, GroupChange{MaxInFlight: pointer(5)}))
	succeeded(client.ChangeGroupPushWithResponse(ctx, "idle", "g", nil, PushSettings{BatchSize: pointer(5)}))
	succeeded(client.DeclareQueueWithResponse(ctx, "governed", nil, QueueSettings{}))
}
