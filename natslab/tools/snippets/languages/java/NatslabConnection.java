package io.nats.client.impl;

import io.nats.client.Dispatcher;
import io.nats.client.Options;
import io.nats.client.Subscription;
import java.lang.reflect.Field;
import java.lang.reflect.Modifier;
import java.net.URI;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.AtomicReference;

/**
 * The connection that a snippet's nats.java creates in place of its own. It knows only the lab's address.
 * It reaches fields by reflection, so that it compiles with older versions too.
 */
public final class NatslabConnection extends NatsConnection {
    private static final List<String> ROUTE_FIELDS = List.of(
        "servers", "natsServerUris", "unprocessedServers", "serverPool", "serverListProvider",
        "dataPortType", "proxy", "sslContext", "tlsFirst");
    private static final List<String> LOGIN_FIELDS =
        List.of("username", "password", "token", "tokenSupplier", "authHandler");
    private static final Set<String> NOTES = ConcurrentHashMap.newKeySet();
    private static final Set<NatslabConnection> CONNECTIONS = ConcurrentHashMap.newKeySet();

    NatslabConnection(Options options) throws ReflectiveOperationException {
        super(redirect(options));
        CONNECTIONS.removeIf(connection -> connection.getStatus() == Status.CLOSED);
        CONNECTIONS.add(this);
    }

    private static List<String> readSetting(String name) {
        String value = System.getenv("NATSLAB_JAVA_" + name);
        return value == null || value.isEmpty() ? List.of() : List.of(value.split("\n"));
    }

    private static Options redirect(Options original) throws ReflectiveOperationException {
        List<String> urls = readSetting("URLS"); // the first is the snippet's own
        if (urls.isEmpty()) {
            throw new IllegalStateException("natslab: this program was built as a snippet, and connects only to its lab");
        }
        Set<String> hosts = new LinkedHashSet<>(), dropped = new LinkedHashSet<>();
        if (original.isTLSRequired()) dropped.add("TLS");
        String[] login = null;
        boolean isLab = true;
        for (URI server : original.getServers()) {
            String authority = server.getRawAuthority(), host = authority.substring(authority.lastIndexOf('@') + 1);
            hosts.add(host);
            isLab &= urls.contains("nats://" + host.replace("localhost", "127.0.0.1"));
            if (server.getScheme().startsWith("ws")) dropped.add("WebSocket");
            if (server.getUserInfo() != null) login = server.getUserInfo().split(":", 2);
        }
        String user = login == null ? original.getUsername() : login[0];
        boolean isOwnLogin = isLab || (user != null && readSetting("USERS").contains(user));
        if (!isOwnLogin && (user != null || original.getToken() != null || original.getAuthHandler() != null)) {
            dropped.add("its credentials");
        }
        Options.Builder builder = new Options.Builder().server(urls.get(0));
        if (isOwnLogin && login != null) {
            builder = login.length == 2 ? builder.userInfo(login[0], login[1]) : builder.token(login[0]);
        }
        Options options = builder.build();
        List<URI> lab = new ArrayList<>(options.getServers());
        // Field by field, because not every version has a builder that copies all options.
        for (Field field : Options.class.getDeclaredFields()) {
            if (Modifier.isStatic(field.getModifiers())) continue;
            field.setAccessible(true);
            String name = field.getName();
            if (LOGIN_FIELDS.contains(name) ? isOwnLogin && login == null : !ROUTE_FIELDS.contains(name)) {
                field.set(options, field.get(original));
            } else if (List.of("serverPool", "serverListProvider", "dataPortType", "proxy").contains(name)) {
                if (!Objects.equals(field.get(options), field.get(original))) dropped.add("its own " + name);
            }
        }
        if (!lab.equals(new ArrayList<>(options.getServers()))) {
            throw new IllegalStateException("natslab cannot redirect this version of nats.java. Run the snippet outside your project.");
        }
        String note = "natslab: the connection to " + String.join(", ", hosts) + " goes to the lab"
            + (dropped.isEmpty() ? "." : ", without " + String.join(" or ", dropped) + ".");
        if (!(isLab && dropped.isEmpty()) && NOTES.add(note)) System.err.println(note);
        return options;
    }

    /** The statements of a fragment. */
    public interface Fragment {
        void run() throws Throwable;
    }

    /** Runs a fragment until it has nothing left to do, and exits: an open connection would prevent that. */
    public static void runFragment(Fragment fragment) throws Exception {
        StackTraceElement[] launcher = new Throwable().getStackTrace();
        try {
            fragment.run();
        } catch (Throwable error) {
            for (Throwable cause = error; cause != null; cause = cause.getCause()) {
                cause.setStackTrace(Arrays.stream(cause.getStackTrace())
                    .filter(frame -> !frame.getClassName().contains("Natslab")).toArray(StackTraceElement[]::new));
            }
            Thread thread = Thread.currentThread();
            thread.getUncaughtExceptionHandler().uncaughtException(thread, error);
            flushAll();
            System.exit(1);
        }
        flushAll();
        do {
            Thread.sleep(100);
        } while (isListening() || isRunning(launcher[1].getFileName()));
        flushAll();
        System.exit(0);
    }

    private static void flushAll() throws InterruptedException {
        for (NatslabConnection connection : CONNECTIONS) {
            try {
                if (connection.getStatus() == Status.CONNECTED) connection.flush(Duration.ofSeconds(2));
            } catch (TimeoutException | IllegalStateException ignored) {
                // The fragment did not ask for this flush.
            }
        }
    }

    /** Returns whether another thread is connecting, or is in the code of a file. */
    private static boolean isRunning(String file) {
        Map<Thread, StackTraceElement[]> stacks = Thread.getAllStackTraces();
        stacks.remove(Thread.currentThread());
        return stacks.values().stream().flatMap(Arrays::stream).map(StackTraceElement::getFileName)
            .anyMatch(name -> file.equals(name) || "NatsImpl.java".equals(name));
    }

    /** Returns whether a message could still reach a handler. */
    private static boolean isListening() throws ReflectiveOperationException {
        for (NatslabConnection connection : CONNECTIONS) {
            Object replies = ((AtomicReference<?>) connection.readField("inboxDispatcher")).get();
            for (Object subscription : ((Map<?, ?>) connection.readField("subscribers")).values()) {
                Dispatcher dispatcher = ((Subscription) subscription).getDispatcher();
                if (dispatcher != null && dispatcher != replies) return true;
            }
        }
        return false;
    }

    private Object readField(String name) throws ReflectiveOperationException {
        Field field = NatsConnection.class.getDeclaredField(name);
        field.setAccessible(true);
        return field.get(this);
    }
}
