import static java.nio.charset.StandardCharsets.UTF_8;
import static java.util.concurrent.TimeUnit.MILLISECONDS;

import io.etcd.jetcd.ByteSequence;
import io.etcd.jetcd.Client;
import io.etcd.jetcd.ClientBuilder;
import io.etcd.jetcd.KV;
import io.etcd.jetcd.KeyValue;
import io.etcd.jetcd.Response;
import io.etcd.jetcd.Watch;
import io.etcd.jetcd.common.exception.ErrorCode;
import io.etcd.jetcd.common.exception.EtcdException;
import io.etcd.jetcd.kv.GetResponse;
import io.etcd.jetcd.lease.LeaseKeepAliveResponse;
import io.etcd.jetcd.op.Op;
import io.etcd.jetcd.options.GetOption;
import io.etcd.jetcd.options.PutOption;
import io.etcd.jetcd.options.WatchOption;
import io.etcd.jetcd.watch.WatchEvent;
import io.etcd.jetcd.watch.WatchResponse;
import io.grpc.stub.StreamObserver;
import io.vertx.core.json.JsonArray;
import io.vertx.core.json.JsonObject;
import java.io.File;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import javax.net.ssl.SSLException;

/** A user has its own client. It repeats nothing beyond what that client repeats by itself. */
final class User {
  /** How many reads may be needed until the client is connected to all members. */
  private static final int PLACEMENTS = 2_000;
  private static final long PLACEMENT_PAUSE_MS = 10;

  private final int id;
  private final JsonObject settings;
  private final String[] endpoints;
  private final ByteSequence key;
  private final Client client;

  User(int id, JsonObject settings) throws SSLException {
    this.id = id;
    this.settings = settings;
    endpoints = settings.getJsonArray("endpoints").stream().toArray(String[]::new);
    key = ByteSequence.from(settings.getString("key"), UTF_8);
    ClientBuilder builder = Client.builder().endpoints(endpoints);
    String authorityFile = settings.getString("authorityFile");
    if (authorityFile != null) builder.sslContext(tls -> tls.trustManager(new File(authorityFile)));
    client = builder.build();
  }

  /** Starts the watches and the renewals, and returns the id of the lease. */
  long start() throws Exception {
    watch("busy", key);
    watch("quiet", ByteSequence.from(settings.getString("quietKey"), UTF_8));
    long lease = client.getLeaseClient().grant(settings.getLong("ttlSeconds")).get().getID();
    renew(lease);
    return lease;
  }

  JsonObject call(String kind, String text) throws Exception {
    KV kv = client.getKVClient();
    ByteSequence value = ByteSequence.from(text, UTF_8);
    CompletableFuture<? extends Response> future = switch (kind) {
      case "put" -> kv.put(key, value);
      case "txn" -> kv.txn().Then(Op.put(key, value, PutOption.DEFAULT)).commit();
      default -> kv.get(key);
    };
    // jetcd's calls have no deadline. A program can only stop waiting, and the call may still take effect later.
    Response response = future.get(settings.getLong("timeoutMs"), MILLISECONDS);
    JsonObject answer = JsonObject.of("revision", response.getHeader().getRevision());
    if (response instanceof GetResponse range) {
      answer.put("pairs", new JsonArray(range.getKvs().stream().map(User::pairOf).toList()));
    }
    return answer;
  }

  private static JsonObject pairOf(KeyValue kv) {
    return JsonObject.of("value", kv.getValue().toString(UTF_8), "createRevision", kv.getCreateRevision(),
        "modRevision", kv.getModRevision(), "version", kv.getVersion());
  }

  private void reportLoss(String what, String reason) {
    Driver.report(JsonObject.of("kind", "lost", "user", id, "what", what, "reason", reason));
  }

  private boolean isHome(long member) {
    return endpoints.length == 1 || Long.toUnsignedString(member).equals(settings.getString("homeId"));
  }

  /** The client sends each call to the next member. This reads until the next call will go to the home member. */
  private void turnToHome() throws Exception {
    if (endpoints.length == 1) return;
    GetOption local = GetOption.builder().withSerializable(true).withCountOnly(true).build();
    Deque<Long> round = new ArrayDeque<>();
    for (int reads = 0; reads < PLACEMENTS; reads++) {
      round.addLast(client.getKVClient().get(key, local).get().getHeader().getMemberId());
      if (round.size() < endpoints.length) continue;
      if (Set.copyOf(round).size() < endpoints.length) Thread.sleep(PLACEMENT_PAUSE_MS);
      else if (isHome(round.getFirst())) return;
      round.removeFirst();
    }
    throw new IllegalStateException("the client has not reached all members");
  }

  private void expectAtHome(String what, CompletableFuture<Response> first) throws Exception {
    if (!isHome(first.get().getHeader().getMemberId())) throw new IllegalStateException(what + " began at another member");
  }

  private void watch(String name, ByteSequence watched) throws Exception {
    CompletableFuture<Response> created = new CompletableFuture<>();
    turnToHome();
    client.getWatchClient().watch(watched, WatchOption.builder().withCreateNotify(true).build(), new Watch.Listener() {
      private volatile String lastError = "none";

      @Override
      public void onNext(WatchResponse response) {
        created.complete(response);
        for (WatchEvent event : response.getEvents()) {
          Driver.report(JsonObject.of("kind", "change", "user", id, "watch", name, "pair", pairOf(event.getKeyValue())));
        }
      }

      /** After an error, jetcd either resumes the watch or calls onCompleted. */
      @Override
      public void onError(Throwable error) {
        lastError = error.toString();
      }

      @Override
      public void onCompleted() {
        String reason = "the watch has completed, and its last error was " + lastError;
        if (!created.completeExceptionally(new IllegalStateException(reason))) reportLoss(name + " watch", reason);
      }
    });
    expectAtHome("the " + name + " watch", created);
  }

  private void renew(long lease) throws Exception {
    CompletableFuture<Response> renewed = new CompletableFuture<>();
    turnToHome();
    client.getLeaseClient().keepAlive(lease, new StreamObserver<LeaseKeepAliveResponse>() {
      private volatile String lastError = "none";

      @Override
      public void onNext(LeaseKeepAliveResponse response) {
        renewed.complete(response);
      }

      /** jetcd opens a new stream after any error, but it forgets a lease that has expired. */
      @Override
      public void onError(Throwable error) {
        lastError = error.toString();
        if (error instanceof EtcdException known && known.getErrorCode() == ErrorCode.NOT_FOUND) onCompleted();
      }

      @Override
      public void onCompleted() {
        String reason = "the renewals have ended, and their last error was " + lastError;
        if (!renewed.completeExceptionally(new IllegalStateException(reason))) reportLoss("lease", reason);
      }
    });
    expectAtHome("the renewals", renewed);
  }
}
