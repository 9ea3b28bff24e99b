using System.Buffers;
using System.Text.Json;
using RaftCluster.Node.Api;
using RaftCluster.Node.Http;
using RaftCluster.Node.Platform.Configuration;

namespace RaftCluster.Node.Features.Leaderless;

/// <summary>
/// The HTTP handlers for placed tables: tables without a leader whose rows are split into partitions, each of which is
/// stored on only some members. Those are its owners, which the API calls holders. A move gives a partition to other
/// owners. The handlers report the owners, pause the moves, and load the rows of a backup.
/// </summary>
internal static class TablePlacement
{
    private const int MaximumBody = 4096;

    /// <summary>
    /// The maximum length of a body with rows. One record may be the merge of several records of the maximum length.
    /// </summary>
    private const int MaxRowsBodyBytes = 28 << 20;

    /// <summary>Serves <c>GET /v1/tables/{table}/placement</c>.</summary>
    public static ValueTask GetAsync(Call call)
    {
        var includesLayout = false;
        var problem =
            TablePath.Read(call, out var table)
            ?? call.Query.TakeFlag("layout", out includesLayout)
            ?? call.Query.RejectUnknown("layout");
        return problem is not null
            ? call.RejectAsync(problem)
            : PlacementRequests.ReportAsync(call, table, includesLayout);
    }

    /// <summary>Serves <c>GET /v1/tables/{table}/holders/{key}</c>.</summary>
    public static ValueTask GetHoldersAsync(Call call)
    {
        byte[] key = [];
        var problem =
            TablePath.Read(call, out var table) ?? Routes.ReadKey(call, out key) ?? call.Query.RejectUnknown();
        return problem is not null ? call.RejectAsync(problem) : PlacementRequests.LocateAsync(call, table, key);
    }

    /// <summary>Serves <c>PUT /v1/placement</c>, which pauses or resumes the moves of partitions.</summary>
    public static async ValueTask PutAsync(Call call)
    {
        using var request = await JsonRequest.ReadOrRejectAsync(call, call.Query.RejectUnknown(), MaximumBody);
        if (request is not null)
        {
            await (
                ReadPaused(request.Json) is { } isPaused
                    ? PlacementRequests.PauseAsync(call, isPaused, request.Body)
                    : call.RejectAsync(Problem.Malformed("body", """the body is {"paused":true} or {"paused":false}"""))
            );
        }
    }

    /// <summary>Serves <c>POST /v1/placement/rows</c>, which loads rows of a backup.</summary>
    public static async ValueTask LoadAsync(Call call)
    {
        if (call.Query.RejectUnknown() is { } unknown)
        {
            await call.RejectAsync(unknown);
            return;
        }

        var (problem, body) = await RequestBody.ReadAsync(call, MaxRowsBodyBytes);
        if (problem is not null)
        {
            await call.RejectAsync(problem);
            return;
        }

        var rows = body.ToArray();
        call.Request.BodyReader.AdvanceTo(body.End);
        await PlacementRequests.LoadAsync(call, rows);
    }

    public static ValueTask WriteResponseAsync(Call call, RowsLoaded loaded)
    {
        call.SetHeaders(StatusCodes.Status200OK, call.Api.Store.Applied.Revision);
        return call.EndJsonAsync(new LoadedBody(loaded.Count), ReplicaResponseJson.Default.LoadedBody);
    }

    public static ValueTask WriteResponseAsync(Call call, PlacementFound found)
    {
        var report = found.Report;
        var layouts = report.Layout.Partitions.Select(
            (layout, number) => new PartitionBody(number, Names(layout.Owners), Names(layout.Next))
        );
        call.SetHeaders(StatusCodes.Status200OK, call.Api.Store.Applied.Revision);
        var body = new PlacementBody(
            report.Table.Name,
            report.Table.Definition.Leaderless!.N!.Value,
            report.Layout.Partitions.Length,
            report.IsSettled,
            report.Moving,
            report.Waiting,
            report.Degraded,
            report.IsPaused,
            [
                .. report.Members.Select(share => new ShareBody(
                    share.Member.Disk.Node,
                    share.Member.Zone,
                    share.Member.Weight,
                    share.Partitions,
                    share.Incoming
                )),
            ],
            [.. report.Warnings],
            [.. report.WaitsFor],
            found.ShowsLayout ? [.. layouts] : null
        );
        return call.EndJsonAsync(body, ReplicaResponseJson.Default.PlacementBody);
    }

    public static ValueTask WriteResponseAsync(Call call, HoldersFound found)
    {
        var (partition, layout, standIns) = found;
        call.SetHeaders(StatusCodes.Status200OK, call.Api.Store.Applied.Revision);
        var body = new HoldersBody(partition, layout.Version, Names(layout.Owners), Names(layout.Next), standIns);
        return call.EndJsonAsync(body, ReplicaResponseJson.Default.HoldersBody);
    }

    public static ValueTask WriteResponseAsync(Call call, MovesPaused moves)
    {
        call.SetHeaders(StatusCodes.Status200OK, call.Api.Store.Applied.Revision);
        return call.EndJsonAsync(new PausedBody(moves.IsPaused), ReplicaResponseJson.Default.PausedBody);
    }

    /// <summary>Reads <c>{"paused":true}</c> or <c>{"paused":false}</c>; null for any other JSON.</summary>
    private static bool? ReadPaused(JsonElement json)
    {
        var hasOneMember = json.ValueKind == JsonValueKind.Object && json.GetPropertyCount() == 1;
        if (!hasOneMember || !json.TryGetProperty("paused", out var paused))
        {
            return null;
        }

        return paused.ValueKind is JsonValueKind.True or JsonValueKind.False ? paused.GetBoolean() : null;
    }

    private static string[] Names(IEnumerable<Disk> disks) => [.. disks.Select(disk => disk.Node)];
}

[Described(Name = "TablePlacement")]
internal sealed record PlacementBody(
    string Table,
    [Described("How many replicas a row should have.")] int N,
    int Partitions,
    [Described("Whether rebalancing is complete: no partition is moving or waiting to move.")] bool Settled,
    [Described("The partitions that are being moved.")] int Moving,
    [Described("The partitions that are waiting to be moved.")] int Waiting,
    [Described("The partitions with an owner whose disk is lost or whose member is removed.")] int Degraded,
    [Described("Whether partition moves are paused.")] bool Paused,
    ShareBody[] Members,
    [Described("Warnings for the operator, each with its cause.")] string[] Warnings,
    [Described(
        "The members that block partition moves or a member's removal, because they do not respond or are low on "
            + "disk space."
    )]
        string[] WaitsFor,
    [Described("The owners of each partition; only with layout=true.")] PartitionBody[]? Layout
);

internal sealed record ShareBody(
    string Node,
    string Zone,
    int Weight,
    [Described("The partitions that the member holds.")] int Partitions,
    [Described("The partitions that are being copied to the member.")] int Incoming
);

internal sealed record PartitionBody(
    int Partition,
    string[] Holders,
    [Described("The members that will own the partition after its move; empty if it is not moving.")] string[] Next
);

[Described(Name = "RowHolders")]
internal sealed record HoldersBody(
    int Partition,
    [Described("A counter that increases when the partition's owners change.")] long Step,
    string[] Holders,
    [Described("The members that will own the partition after its move; empty if it is not moving.")] string[] Next,
    [Described("The fallback members that accept sloppy-quorum writes for unreachable owners, in order of preference.")]
        string[] StandIns
);

[Described(Name = "LoadedRows")]
internal sealed record LoadedBody(
    [Described("How many rows belonged to tables that are waiting for their rows after a restore.")] int Loaded
);

[Described(Name = "Moves")]
internal sealed record PausedBody([Described("Whether moves of partitions are paused.")] bool Paused);
