using System.Text;
using RaftCluster.Node.Api;
using RaftCluster.Node.Core.Changes;
using RaftCluster.Node.Core.Consistency;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Http.Feeds;

/// <summary>
/// Parses a request for the change feed (<c>GET /v1/changes</c>) into a <see cref="FeedQuery"/>. Each <c>Read</c>
/// method returns its error, or null.
/// </summary>
internal static class FeedParameters
{
    /// <summary>The query parameters of the feed, except for those that replace headers.</summary>
    public static readonly string[] Parameters = ["from", "table", "prefix", "op", "format", "key-column", "resume"];

    private static readonly (string Name, ChangeOperation Operation)[] _operations =
    [
        ("insert", ChangeOperation.Insert),
        ("update", ChangeOperation.Update),
        ("delete", ChangeOperation.Delete),
        ("expire", ChangeOperation.Expire),
    ];

    /// <summary>Parses the query, and the position at which a reconnecting reader continues.</summary>
    /// <param name="history">The cluster's history, to which <c>Last-Event-ID</c> must belong.</param>
    /// <returns>The error; null if the request is valid.</returns>
    public static Problem? Read(
        in QueryParameters query,
        IHeaderDictionary headers,
        History history,
        out FeedQuery? feed
    )
    {
        feed = null;
        byte[]? prefix = null;
        string? table = null;
        ChangeOperation[] operations = [];
        long? last = null;
        var isDebezium = false;
        var hasKeyColumn = false;
        SnapshotPosition? resumeAt = null;
        var problem =
            ReadFrom(in query, out var from)
            ?? ReadLast(headers, history, out last)
            ?? ReadTable(in query, out table)
            ?? query.TakeBound("prefix", out prefix, table ?? TableNames.KeyValue)
            ?? ReadOperations(in query, out operations)
            ?? ReadFormat(in query, out isDebezium)
            ?? query.TakeFlag("key-column", out hasKeyColumn)
            ?? ReadResume(in query, from, out resumeAt)
            ?? query.RejectUnknown(Parameters);
        if (problem is not null)
        {
            return problem;
        }

        // A reconnecting browser repeats its URL and sends its position in the header, so the header wins. The query
        // also gets the name of the position's source, for error messages.
        var filter = new ChangeFilter(table, prefix, operations);
        feed = last is { } seen
            ? new FeedQuery(seen + 1, HeaderNames.LastEventId, filter)
            : new FeedQuery(from, "from", filter) { ResumeAt = resumeAt };
        feed = feed with { IsDebezium = isDebezium, HasKeyColumn = hasKeyColumn };
        return null;
    }

    /// <summary>
    /// Reads where a feed that starts with all rows (<c>from=0</c>) continues after an interruption: after the row
    /// <c>REVISION/TABLE/KEY</c>.
    /// </summary>
    private static Problem? ReadResume(in QueryParameters query, long? from, out SnapshotPosition? position)
    {
        position = null;
        if (query.TakeBytes("resume") is not { } bytes)
        {
            return null;
        }

        // Latin-1 keeps the bytes of the key as they are.
        if (
            from != 0
            || Encoding.Latin1.GetString(bytes).Split('/', 3) is not [var number, var table, var key]
            || Numbers.Read(number, 1, long.MaxValue) is not { } revision
        )
        {
            return Problem.Malformed(
                "resume",
                "resume requires from=0, and must be the REVISION/TABLE/KEY of the last row received"
            );
        }

        position = new SnapshotPosition(revision, table, Encoding.Latin1.GetBytes(key));
        return null;
    }

    private static Problem? ReadFormat(in QueryParameters query, out bool isDebezium)
    {
        var format = query.Take("format");
        isDebezium = format == "debezium";
        return format is null or "json" or "debezium"
            ? null
            : Problem.Malformed(
                "format",
                "format must be json or debezium; CloudEvents are available only from a subscription's webhook"
            );
    }

    private static Problem? ReadFrom(in QueryParameters query, out long? from)
    {
        from = null;
        if (query.Take("from") is not { } text)
        {
            return null;
        }

        from = Numbers.Read(text, 0, long.MaxValue);
        return from is null
            ? Problem.Malformed(
                "from",
                "from must be a revision number, or 0 to receive all current rows first"
                    + (text.Contains('@', StringComparison.Ordinal) ? "; put an event's id into last-event-id" : "")
            )
            : null;
    }

    /// <summary>
    /// Reads the revision in <c>Last-Event-ID</c>. A restore or a recovery starts a new history, in which the same
    /// revisions may hold other changes. From then on, an id is <c>REVISION@MARK</c>, where the mark identifies the
    /// history. An id of another history is rejected.
    /// </summary>
    private static Problem? ReadLast(IHeaderDictionary headers, History history, out long? last)
    {
        last = null;
        var text = headers[HeaderNames.LastEventId].ToString();
        if (text.Length == 0)
        {
            return null;
        }

        var end = text.IndexOf('@', StringComparison.Ordinal);
        var (revision, mark) = end < 0 ? (text, "") : (text[..end], text[end..]);
        last = Numbers.Read(revision, 0, long.MaxValue - 1);
        if (last is not null && mark != history.CursorMark)
        {
            return Problem.Malformed(
                HeaderNames.LastEventId,
                "Last-Event-ID belongs to another history (incarnation) of the cluster: this is "
                    + $"{history}, and after a restore or a recovery the same revision can refer to different "
                    + "changes; restart the feed with from=0 to receive all rows"
            );
        }

        return last is null
            ? Problem.Malformed(
                HeaderNames.LastEventId,
                "Last-Event-ID is not a revision: send back the id of the last event"
            )
            : null;
    }

    private static Problem? ReadTable(in QueryParameters query, out string? table)
    {
        table = query.Take("table");
        if (table is null)
        {
            return null;
        }

        var length = Encoding.UTF8.GetByteCount(table);
        return length is >= 1 and <= FieldLimits.MaximumTableLength
            ? null
            : Problem.Malformed(
                "table",
                $"table has {length} bytes: a table's name must have 1 to {FieldLimits.MaximumTableLength} bytes"
            );
    }

    private static Problem? ReadOperations(in QueryParameters query, out ChangeOperation[] operations)
    {
        operations = [];
        if (query.Take("op") is not { } text)
        {
            return null;
        }

        var names = text.Split(',');
        operations = [.. _operations.Where(known => names.Contains(known.Name)).Select(known => known.Operation)];
        return Array.Find(names, name => !Array.Exists(_operations, known => known.Name == name)) is { } unknown
            ? Problem.Malformed(
                "op",
                $"op must be a list of {string.Join(", ", _operations.Select(known => known.Name))}, not '{unknown}'"
            )
            : null;
    }
}
