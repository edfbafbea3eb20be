// Publishes to a deployment behind AWS IAM, with the credentials that Lambda puts in the environment.
//
//	VARVE_URL=https://ID.lambda-url.REGION.on.aws/ go run . orders '{"id": 1}'
package main

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/url"
	"os"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
)

// publish stores one JSON message and returns its offset.
func publish(ctx context.Context, stream string, value any) (int64, error) {
	body, err := json.Marshal(map[string]any{"messages": []any{map[string]any{"json": value}}})
	if err != nil {
		return 0, err
	}
	address := strings.TrimRight(os.Getenv("VARVE_URL"), "/") + "/v1/streams/" + url.PathEscape(stream) + "/messages"
	request, err := http.NewRequestWithContext(ctx, "POST", address, bytes.NewReader(body))
	if err != nil {
		return 0, err
	}
	request.Header.Set("Content-Type", "application/json")

	credentials := aws.Credentials{
		AccessKeyID:     os.Getenv("AWS_ACCESS_KEY_ID"),
		SecretAccessKey: os.Getenv("AWS_SECRET_ACCESS_KEY"),
		SessionToken:    os.Getenv("AWS_SESSION_TOKEN"),
	}
	hash := fmt.Sprintf("%x", sha256.Sum256(body))
	err = v4.NewSigner().SignHTTP(ctx, credentials, request, hash, "lambda", os.Getenv("AWS_REGION"), time.Now())
	if err != nil {
		return 0, err
	}

	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return 0, err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		problem, _ := io.ReadAll(response.Body)
		return 0, fmt.Errorf("%s: %s", response.Status, problem)
	}
	var result struct{ Start int64 }
	err = json.NewDecoder(response.Body).Decode(&result)
	return result.Start, err
}

func main() {
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	offset, err := publish(ctx, os.Args[1], json.RawMessage(os.Args[2]))
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println("stored at offset", offset)
}
