using System.Collections.Immutable;
using System.Runtime.InteropServices;
using System.Text.Json;

namespace RaftCluster.Client;

/// <summary>A parsed line of the change feed's NDJSON stream.</summary>
internal abstract record FeedLine
{
    private FeedLine() { }

    /// <summary>A transaction, or rows of the snapshot.</summary>
    internal sealed record Event(ChangeEvent Change) : FeedLine;

    /// <summary>Everything up to this revision was sent.</summary>
    internal sealed record Progress(long Revision) : FeedLine;

    /// <summary>A session token that covers the lines that follow.</summary>
    internal sealed record Session(string Token, long Revision) : FeedLine;

    /// <summary>The node closed the feed. Resume at <paramref name="Next"/>, or from the start if that is 0.</summary>
    internal sealed record Closed(string Reason, long Next) : FeedLine;

    /// <summary>The feed can't continue.</summary>
    internal sealed record Error(Problem Problem) : FeedLine;

    /// <summary>Reads a line.</summary>
    /// <exception cref="JsonException">The line is malformed or incomplete.</exception>
    internal static FeedLine Parse(ReadOnlyMemory<byte> line)
    {
        using var document = JsonDocument.Parse(line);
        var root = document.RootElement;
        try
        {
            return root.TryGetProperty("event", out var name)
                ? Named(name.GetString(), root, line)
                : new Event(EventOf(root, line));
        }
        catch (Exception other) when (other is KeyNotFoundException or InvalidOperationException or FormatException)
        {
            throw new JsonException("the response has a line that is not a change feed event", other);
        }
    }

    private static FeedLine Named(string? name, JsonElement root, ReadOnlyMemory<byte> line) =>
        name switch
        {
            "progress" => new Progress(root.GetProperty("revision").GetInt64()),
            "session" => new Session(
                root.GetProperty("session").GetString() ?? throw new FormatException("no token"),
                root.GetProperty("revision").GetInt64()
            ),
            "closed" => new Closed(root.GetProperty("reason").GetString() ?? "", root.GetProperty("next").GetInt64()),
            "error" => new Error(JsonSerializer.Deserialize(line.Span, ClientJson.Default.Problem)!),
            // A newer node may send other kinds of lines, which are safe to ignore. Progress up to revision 0 has no
            // effect, because the reader never moves backwards.
            _ => new Progress(Revision: 0),
        };

    private static ChangeEvent EventOf(JsonElement root, ReadOnlyMemory<byte> line)
    {
        var changes = root.GetProperty("changes");
        var read = ImmutableArray.CreateBuilder<Change>(changes.GetArrayLength());
        foreach (var change in changes.EnumerateArray())
        {
            read.Add(ChangeOf(change));
        }

        return new ChangeEvent(
            root.GetProperty("revision").GetInt64(),
            root.GetProperty("term").GetInt64(),
            root.GetProperty("index").GetInt64(),
            root.GetProperty("at").GetDateTimeOffset(),
            read.MoveToImmutable()
        )
        {
            Json = line,
        };
    }

    internal static Change ChangeOf(JsonElement change)
    {
        var table = change.GetProperty("table").GetString()!;
        var kind = change.GetProperty("op").GetString();
        return new Change(
            kind switch
            {
                "insert" => ChangeKind.Insert,
                "update" => ChangeKind.Update,
                "delete" => ChangeKind.Delete,
                "snapshot" => ChangeKind.Snapshot,
                // A later release may have other words. What the change did to the row is in its two versions.
                _ when change.GetProperty("after").ValueKind is JsonValueKind.Null => ChangeKind.Delete,
                _ when change.GetProperty("before").ValueKind is JsonValueKind.Null => ChangeKind.Insert,
                _ => ChangeKind.Update,
            },
            table,
            KeyText.Read(change),
            ValueOf(table, change.GetProperty("before")),
            ValueOf(table, change.GetProperty("after"))
        )
        {
            Lease = change.TryGetProperty("lease", out var lease) ? lease.GetInt64() : null,
            Expired = change.TryGetProperty("expired", out var expired) && expired.GetBoolean(),
            Site = change.TryGetProperty("site", out var site) ? site.GetString() : null,
            RowRevision = change.TryGetProperty("revision", out var revision) ? revision.GetInt64() : null,
        };
    }

    private static RowValue? ValueOf(string table, JsonElement version)
    {
        if (version.ValueKind == JsonValueKind.Null)
        {
            return null;
        }

        // A row of kv is wrapped, as {"value":…,"contentType":…}, with value64 for bytes that are not text. A row of
        // any other table is the object itself. The table's name decides, because a column may be called "value" too.
        return table != "kv"
            ? new RowValue(JsonMarshal.GetRawUtf8Value(version).ToArray(), "application/json")
            : new RowValue(
                version.TryGetProperty("value64", out var base64)
                    ? base64.GetBytesFromBase64()
                    : System.Text.Encoding.UTF8.GetBytes(version.GetProperty("value").GetString()!),
                version.GetProperty("contentType").GetString()
            );
    }
}
