// This file is compiled into a snippet. Before any of its code runs, it replaces the factories with which
// NATS.Net opens TCP and WebSocket connections.

using System.Collections.Concurrent;
using System.Reflection;
using System.Reflection.Emit;
using System.Runtime.CompilerServices;
using System.Text;
using System.Text.Json.Nodes;
using NATS.Client.Core;

// These let a fragment's usings compile, whichever packages the project has.
namespace NATS.Net { }
namespace NATS.Client.JetStream.Models { }
namespace NATS.Client.KeyValueStore { }
namespace NATS.Client.ObjectStore { }
namespace NATS.Client.Services { }

sealed class NatslabFactory(INatsSocketConnectionFactory tcp, JsonNode lab) : INatsSocketConnectionFactory
{
    static readonly string[] LoginFields = ["user", "pass", "auth_token", "jwt", "nkey", "sig"];
    readonly ConcurrentDictionary<string, bool> notes = new();
    readonly Uri target = new((string)lab["url"]);

    [ModuleInitializer]
    internal static void Install()
    {
        Console.OutputEncoding = new UTF8Encoding(false);
        var settings = Environment.GetEnvironmentVariable("NATSLAB_SNIPPET");
        if (settings == null) Refuse("this program was built as a snippet, and connects only to its lab.");
        var fields = new[] { "TcpFactory", "WebSocketFactory" }.Select(name => typeof(NatsOpts).Assembly
            .GetType($"NATS.Client.Core.Internal.{name}")
            ?.GetField("<Default>k__BackingField", BindingFlags.Static | BindingFlags.NonPublic)).ToArray();
        const string Unsupported = "this version of NATS.Net cannot be redirected. Use %natslab program add.";
        if (fields.Any(field => field?.GetValue(null) == null)) Refuse(Unsupported);
        var factory = new NatslabFactory((INatsSocketConnectionFactory)fields[0].GetValue(null), JsonNode.Parse(settings));
        foreach (var field in fields)
        {
            // Reflection refuses to set a static readonly field.
            var setter = new DynamicMethod("Set", null, [field.FieldType], field.DeclaringType, true);
            var code = setter.GetILGenerator();
            code.Emit(OpCodes.Ldarg_0);
            code.Emit(OpCodes.Stsfld, field);
            code.Emit(OpCodes.Ret);
            setter.Invoke(null, [factory]);
            if (field.DeclaringType.GetProperty("Default").GetValue(null) != factory) Refuse(Unsupported);
        }
    }

    static void Refuse(string reason)
    {
        Console.Error.WriteLine($"natslab: {reason}");
        Environment.Exit(1);
    }

    /// <summary>Makes a client send what it has buffered when the program ends.</summary>
    internal static void FlushAtExit(INatsClient client)
    {
        void Flush() => Task.WaitAny([client.PingAsync().AsTask()], 2000);
        AppDomain.CurrentDomain.ProcessExit += (_, _) => Flush();
        AppDomain.CurrentDomain.UnhandledException += (_, _) => Flush();
    }

    public async ValueTask<INatsSocketConnection> ConnectAsync(Uri uri, NatsOpts opts, CancellationToken token) =>
        new PlainSocket(await tcp.ConnectAsync(target, opts, token), connect => Rewrite(connect, uri, opts.TlsOpts));

    void Rewrite(JsonObject connect, Uri uri, NatsTlsOpts tls)
    {
        var isLab = uri.IsLoopback && (uri.Port == target.Port || lab["ports"].AsArray().Any(port => (int)port == uri.Port));
        var isOwnLogin = isLab || lab["users"].AsArray().Any(user => (string)user == (string)connect["user"]);
        var dropped = new List<string>();
        if (uri.Scheme is "tls" or "wss" || (tls != NatsTlsOpts.Default && tls.Mode != TlsMode.Disable)) dropped.Add("TLS");
        if (uri.Scheme is "ws" or "wss") dropped.Add("WebSocket");
        if (!isOwnLogin && LoginFields.Count(name => connect[name] != null && connect.Remove(name)) > 0)
            dropped.Add("its credentials");
        connect.Remove("tls_required");
        var note = $"natslab: the connection to {uri.Host}:{uri.Port} goes to the lab"
            + (dropped.Count == 0 ? "." : $", without {string.Join(" or ", dropped)}.");
        if ((!isLab || dropped.Count > 0) && notes.TryAdd(note, true)) Console.Error.WriteLine(note);
    }

    /// <summary>A socket that the client cannot upgrade to TLS, and whose first line, CONNECT, is rewritten.</summary>
    sealed class PlainSocket(INatsSocketConnection socket, Action<JsonObject> rewrite) : INatsSocketConnection
    {
        MemoryStream firstLine = new();

        public async ValueTask<int> SendAsync(ReadOnlyMemory<byte> buffer)
        {
            if (firstLine == null) return await socket.SendAsync(buffer);
            var end = buffer.Span.IndexOf((byte)'\n') + 1;
            firstLine.Write((end == 0 ? buffer : buffer[..end]).Span);
            if (end == 0) return buffer.Length;
            var connect = JsonNode.Parse(firstLine.ToArray()["CONNECT ".Length..]).AsObject();
            firstLine = null;
            rewrite(connect);
            ReadOnlyMemory<byte> rest = Encoding.UTF8.GetBytes($"CONNECT {connect.ToJsonString()}\r\n").Concat(buffer[end..].ToArray()).ToArray();
            while (!rest.IsEmpty) rest = rest[await socket.SendAsync(rest)..];
            return buffer.Length;
        }

        public ValueTask<int> ReceiveAsync(Memory<byte> buffer) => socket.ReceiveAsync(buffer);

        public ValueTask DisposeAsync() => socket.DisposeAsync();
    }
}
