import io.vertx.core.json.JsonObject;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;

/** The driver of jetcd. protocol.ts describes its input and its output. */
public final class Driver {
  private static final Map<Integer, User> USERS = new ConcurrentHashMap<>();

  static void report(JsonObject line) {
    byte[] bytes = (line.encode() + "\n").getBytes(StandardCharsets.UTF_8);
    System.out.write(bytes, 0, bytes.length);
  }

  private static JsonObject execute(JsonObject order) throws Exception {
    String kind = order.getString("kind");
    if (kind.equals("open")) {
      User user = new User(order.getInteger("id"), order.getJsonObject("settings"));
      USERS.put(order.getInteger("id"), user);
      return JsonObject.of("kind", "ready", "lease", Long.toString(user.start()));
    }
    User user = USERS.get(order.getInteger("user"));
    return JsonObject.of("kind", "answer", "answer", user.call(kind, order.getString("value")));
  }

  private static JsonObject outcomeOf(JsonObject order) {
    try {
      return execute(order);
    } catch (Exception error) {
      Throwable cause = error instanceof ExecutionException ? error.getCause() : error;
      return JsonObject.of("kind", "failure", "reason", cause.toString());
    }
  }

  public static void main(String[] words) throws IOException {
    Thread.setDefaultUncaughtExceptionHandler((thread, error) -> {
      error.printStackTrace();
      Runtime.getRuntime().halt(1);
    });
    ExecutorService threads = Executors.newCachedThreadPool();
    BufferedReader input = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
    for (String line = input.readLine(); line != null; line = input.readLine()) {
      JsonObject order = new JsonObject(line);
      threads.execute(() -> report(outcomeOf(order).put("id", order.getInteger("id"))));
    }
    System.exit(0);
  }
}
