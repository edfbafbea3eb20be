// Publishes with each compression through the balancer at the given port, and prints what returns.
package main

import (
	"fmt"
	"os"
	"strconv"
	"strings"

	"github.com/rabbitmq/rabbitmq-stream-go-client/pkg/amqp"
	"github.com/rabbitmq/rabbitmq-stream-go-client/pkg/message"
	"github.com/rabbitmq/rabbitmq-stream-go-client/pkg/stream"
)

const count = 400

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func body(number int) string {
	return strings.Repeat(strconv.Itoa(number)+" ", 400)
}

// Each batch has more than 64 KiB, which is the block size of Snappy and LZ4.
func roundTrip(environment *stream.Environment, label string, codec stream.Compression) {
	name := "go-" + label
	check(environment.DeclareStream(name, stream.NewStreamOptions()))
	producer, err := environment.NewProducer(name, stream.NewProducerOptions().SetSubEntrySize(200).SetCompression(codec))
	check(err)
	var batch []message.StreamMessage
	for number := range count {
		batch = append(batch, amqp.NewMessage([]byte(body(number))))
	}
	check(producer.BatchSend(batch))
	received := make(chan string, count)
	handle := func(_ stream.ConsumerContext, one *amqp.Message) { received <- string(one.GetData()) }
	_, err = environment.NewConsumer(name, handle, stream.NewConsumerOptions().SetOffset(stream.OffsetSpecification{}.First()).SetCRCCheck(true))
	check(err)
	intact := 0
	for number := range count {
		if <-received == body(number) {
			intact++
		}
	}
	fmt.Println(name, intact)
}

func main() {
	port, err := strconv.Atoi(os.Args[1])
	check(err)
	balancer := stream.AddressResolver{Host: "127.0.0.1", Port: port}
	options := stream.NewEnvironmentOptions().SetHost(balancer.Host).SetPort(port).SetAddressResolver(balancer)
	// The default of 8 KiB is below the segment size of loopback, so TCP would wait for a timer after each window.
	environment, err := stream.NewEnvironment(options.SetReadBuffer(1 << 20))
	check(err)
	var codecs stream.Compression
	for label, codec := range map[string]stream.Compression{
		"none": codecs.None(), "gzip": codecs.Gzip(), "snappy": codecs.Snappy(), "lz4": codecs.Lz4(), "zstd": codecs.Zstd(),
	} {
		roundTrip(environment, label, codec)
	}
}
