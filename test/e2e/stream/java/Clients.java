import module java.base;
import com.rabbitmq.stream.*;
import com.rabbitmq.stream.compression.Compression;

/** Runs one scenario through the balancer at the given port, and prints what it saw. */
public class Clients {
  static int port;

  public static void main(String[] args) throws Exception {
    port = Integer.parseInt(args[1]);
    try {
      switch (args[0]) {
        case "codecs" -> codecs();
        case "restart" -> restart();
        case "rebalance" -> group(Integer.parseInt(args[2]), true);
        default -> group(Integer.parseInt(args[2]), false);
      }
    } catch (Exception error) {
      error.printStackTrace();
      System.exit(1);
    }
    System.exit(0);
  }

  static Environment connect() {
    return Environment.builder()
        .host("127.0.0.1")
        .port(port)
        .addressResolver(address -> new Address("127.0.0.1", port))
        .recoveryBackOffDelayPolicy(BackOffDelayPolicy.fixed(Duration.ofSeconds(1)))
        .rpcTimeout(Duration.ofSeconds(60))
        .build();
  }

  static void await(BooleanSupplier condition) throws InterruptedException {
    while (!condition.getAsBoolean()) Thread.sleep(20);
  }

  static String body(int number) {
    return (number + " ").repeat(400);
  }

  /** Each batch has more than 64 KiB, which is the block size of Snappy and LZ4. */
  static void codecs() throws Exception {
    Environment environment = connect();
    for (Compression codec : Compression.values()) {
      String stream = codec.name();
      environment.streamCreator().stream(stream).maxAge(Duration.ofHours(1)).create();
      Producer producer = environment.producerBuilder().stream(stream)
          .subEntrySize(200).compression(codec).dynamicBatch(false).build();
      for (int number = 0; number < 1000; number++) {
        producer.send(producer.messageBuilder()
            .properties().messageId(number).contentType("text/plain").messageBuilder()
            .applicationProperties().entry("number", number).messageBuilder()
            .addData(body(number).getBytes()).build(), status -> {});
      }
      AtomicInteger received = new AtomicInteger();
      AtomicInteger intact = new AtomicInteger();
      environment.consumerBuilder().stream(stream).offset(OffsetSpecification.first())
          .messageHandler((context, message) -> {
            int number = (int) context.offset();
            if (new String(message.getBodyAsBinary()).equals(body(number))
                && message.getProperties().getMessageIdAsLong() == number) intact.incrementAndGet();
            received.incrementAndGet();
          }).build();
      await(() -> received.get() == 1000);
      System.out.println(stream + " " + intact + " " + environment.queryStreamStats(stream).firstOffset());
    }
  }

  /** The first message comes from the restarted server, and the second from the producer that outlived the restart. */
  static void restart() throws Exception {
    Environment environment = connect();
    environment.streamCreator().stream("s").create();
    BlockingQueue<String> received = new LinkedBlockingQueue<>();
    environment.consumerBuilder().stream("s").offset(OffsetSpecification.first())
        .messageHandler((context, message) -> received.add(new String(message.getBodyAsBinary()))).build();
    Producer producer = environment.producerBuilder().stream("s").build();
    // A client that is still busy can notice the end of the socket before the server's last frame.
    Thread.sleep(1000);
    System.out.println("running");
    System.out.println(received.take());
    for (boolean isConfirmed = false; !isConfirmed; Thread.sleep(20)) {
      CompletableFuture<Boolean> answer = new CompletableFuture<>();
      producer.send(producer.messageBuilder().addData("second".getBytes()).build(),
          status -> answer.complete(status.isConfirmed()));
      isConfirmed = answer.get();
    }
    System.out.println(received.take());
  }

  /** A named producer and a group of two. With `joinsLate`, the second member starts while messages flow. */
  static void group(int total, boolean joinsLate) throws Exception {
    Environment environment = connect();
    environment.streamCreator().name("x").superStream().partitions(3).creator().create();
    Tally tally = new Tally();
    join(0, tally);
    if (!joinsLate) join(1, tally);
    Producer producer = environment.producerBuilder().superStream("x").name("p")
        .confirmTimeout(Duration.ZERO).enqueueTimeout(Duration.ZERO)
        .routing(message -> message.getProperties().getMessageIdAsString()).producerBuilder().build();
    AtomicInteger confirmed = new AtomicInteger();
    for (int number = 0; number < total; number++) {
      if (number == total / 3) {
        await(() -> tally.numbers.size() > total / 6);
        System.out.println("running");
        if (joinsLate) join(1, tally);
      }
      if (joinsLate && number > total / 2 && tally.members.size() < 2) Thread.sleep(1);
      Message message = producer.messageBuilder().publishingId(number + 1)
          .properties().messageId("m" + number).contentType("application/json").messageBuilder()
          .addData(String.valueOf(number).getBytes()).build();
      send(producer, message, confirmed);
    }
    await(() -> confirmed.get() >= total && tally.numbers.size() == total);
    System.out.printf("{\"received\":%d,\"duplicates\":%d,\"skips\":%d,\"members\":%d}%n",
        tally.numbers.size(), tally.duplicates.get(), tally.skips.get(), tally.members.size());
  }

  /** While it reconnects, the producer refuses a message at once, in the calling thread. */
  static void send(Producer producer, Message message, AtomicInteger confirmed) throws Exception {
    AtomicBoolean isRefused = new AtomicBoolean();
    do {
      if (isRefused.getAndSet(false)) Thread.sleep(50);
      producer.send(message, status -> {
        if (status.isConfirmed()) confirmed.incrementAndGet();
        else isRefused.set(true);
      });
    } while (isRefused.get());
  }

  static void join(int member, Tally tally) {
    connect().consumerBuilder().superStream("x").name("g").singleActiveConsumer()
        .offset(OffsetSpecification.first())
        .autoTrackingStrategy().messageCountBeforeStorage(1000).builder()
        .messageHandler((context, message) -> tally.add(member, context, message)).build();
  }

  static class Tally {
    final Set<String> numbers = ConcurrentHashMap.newKeySet();
    final Set<Integer> members = ConcurrentHashMap.newKeySet();
    final Map<String, Long> highest = new HashMap<>();
    final AtomicInteger duplicates = new AtomicInteger();
    final AtomicInteger skips = new AtomicInteger();

    synchronized void add(int member, MessageHandler.Context context, Message message) {
      if (context.offset() > highest.getOrDefault(context.stream(), -1L) + 1) skips.incrementAndGet();
      highest.merge(context.stream(), context.offset(), Math::max);
      members.add(member);
      if (!numbers.add(new String(message.getBodyAsBinary()))) duplicates.incrementAndGet();
    }
  }
}
