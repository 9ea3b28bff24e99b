using System.Globalization;
using RaftCluster.Node.Api;
using RaftCluster.Node.Http;
using RaftCluster.Node.Platform.Configuration;

namespace RaftCluster.Node.Features.Leaderless;

/// <summary>
/// <c>/v1/tables/{table}/copies</c>: <c>GET</c> reports each node's replica of a table without a leader. <c>POST</c>
/// compares the replicas, and repairs the differences.
/// </summary>
internal static class TableReplicas
{
    /// <summary>Reports the state of each node's replica.</summary>
    public static ValueTask GetAsync(Call call) =>
        ReadTable(call, out var table) is { } problem
            ? call.RejectAsync(problem)
            : ReplicaTableRequests.ListAsync(call, table);

    /// <summary>Writes the response to <c>GET</c>. A replica's state is null if its node has not responded.</summary>
    public static ValueTask WriteResponseAsync(Call call, ReplicasListed listed)
    {
        var (table, hintsByNode, replicas) = listed;
        call.SetHeaders(StatusCodes.Status200OK, call.Api.Store.Applied.Revision);
        var items = Array.ConvertAll(
            replicas,
            replica => new CopyBody(
                replica.Node,
                Answers: replica.State is not null,
                replica.State?.Rows,
                replica.State?.Deleted,
                replica.State?.IsComplete,
                replica.State?.Hash.ToString("x16", CultureInfo.InvariantCulture),
                hintsByNode.GetValueOrDefault(replica.Node),
                replica.State?.HintedRows
            )
        );
        return call.EndJsonAsync(new(table, items), ReplicaResponseJson.Default.CopiesBody);
    }

    /// <summary>
    /// Compares the replicas now. With <c>accept-loss</c>, the table then continues without the disks that were lost.
    /// </summary>
    public static ValueTask PostAsync(Call call)
    {
        if (call.Query.TakeFlag("accept-loss", out var acceptsLoss) is { } invalid)
        {
            return call.RejectAsync(invalid);
        }

        if (ReadTable(call, out var table) is { } problem)
        {
            return call.RejectAsync(problem);
        }

        return ReplicaTableRequests.CompareAsync(call, table, acceptsLoss);
    }

    /// <summary>Writes the response to <c>POST</c>: the result of the comparison with each other node.</summary>
    public static ValueTask WriteResponseAsync(Call call, ReplicasCompared compared)
    {
        var (table, results) = compared;
        call.SetHeaders(StatusCodes.Status200OK, call.Api.Store.Applied.Revision);
        var items = Array.ConvertAll(
            results,
            other => new ComparisonBody(
                other.Node,
                // A comparison is one-way if the other node rejected the rows that it was sent, as on a low disk.
                Whole: other.Result is { IsFinished: true, IsOneWay: false },
                other.Result.Rows,
                other.Result.Fetched,
                other.Result.Sent
            )
        );
        return call.EndJsonAsync(new(table, call.Api.Options.Node, items), ReplicaResponseJson.Default.ComparedBody);
    }

    private static Problem? ReadTable(Call call, out string table) =>
        TablePath.Read(call, out table) ?? call.Query.RejectUnknown();
}

[Described(Name = "TableCopies")]
internal sealed record CopiesBody(string Table, CopyBody[] Copies);

internal sealed record CopyBody(
    string Node,
    [Described("Whether the node responded.")] bool Answers,
    long? Rows,
    [Described("The number of tombstones (deleted rows) in the replica.")] long? Deleted,
    [Described(
        "Whether the replica has every write that it ever acknowledged. Otherwise it serves no reads until the other "
            + "replicas have filled it."
    )]
        bool? Complete,
    [Described("Equal replicas have the same hash.")] string? Hash,
    [Described("Rows that the responding node has yet to deliver to this replica.")] long Waiting,
    [Described(
        "For a sharded table: the node's hinted rows, which belong to partitions that it does not own. It delivers "
            + "them to their owners."
    )]
        long? Strays
);

[Described(Name = "ComparedCopies")]
internal sealed record ComparedBody(string Table, string Node, ComparisonBody[] Compared);

internal sealed record ComparisonBody(
    string Node,
    [Described("Whether the comparison was completed.")] bool Whole,
    long Rows,
    [Described("Rows that were missing or outdated on the responding node.")] long Fetched,
    [Described("Rows that were missing or outdated on the other node.")] long Sent
);
