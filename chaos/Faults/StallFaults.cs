using RaftCluster.Chaos.Cluster;
using RaftCluster.Chaos.Leaderless;
using RaftCluster.Chaos.Workloads;

namespace RaftCluster.Chaos.Faults;

/// <summary>Kills the leader while all followers have equally slow disks, which invites split votes.</summary>
internal sealed class SlowElectionFault(string name, string what) : SoloFault(name, what)
{
    private static readonly TimeSpan _sync = TimeSpan.FromMilliseconds(400);

    /// <inheritdoc/>
    protected override async Task PlayAsync(
        FaultContext context,
        NodeProcess node,
        Random chance,
        TimeSpan hold,
        FaultReport report
    )
    {
        if (await context.AwaitLeaderAsync() is not { } leader)
        {
            report.Skip("there is no leader");
            return;
        }

        report.Meets(leader.Id);
        var followers = context.Nodes.Where(other => other != leader).ToList();
        try
        {
            SlowBy(_sync);
            await context.HoldAsync(hold);
            await KillAsync(leader);
            report.TookEffect($"{leader.Id} was killed while the others' fsyncs took {_sync.TotalMilliseconds} ms");
            await RequireAsync(context, leader, "a successor", async () => await context.LeaderAsync() is not null);
        }
        finally
        {
            SlowBy(TimeSpan.Zero);
        }

        await Restart.RunAsync(context, [leader], chance, report);

        void SlowBy(TimeSpan time) =>
            followers.ForEach(each => NodeShim.SlowSyncs(context.Folder, each.Id, time, time));
    }
}

/// <summary>Deletes a large range beside a put, and kills a node while it removes the rows in the background.</summary>
internal sealed class RangeDeleteFault(string name, string what) : SoloFault(name, what)
{
    private const int Rows = 20_000;
    private const int RowsPerTransaction = 1_000;
    private const string Prefix = "range/";
    private const string Kept = $"{Prefix}kept";

    /// <inheritdoc/>
    protected override async Task PlayAsync(
        FaultContext context,
        NodeProcess node,
        Random chance,
        TimeSpan hold,
        FaultReport report
    )
    {
        var transactions = Enumerable
            .Range(0, Rows)
            .Select(row => Put($"{Prefix}{row}"))
            .Chunk(RowsPerTransaction)
            .Append([$$"""{"op":"deleteRange","prefix":"{{Prefix}}"}""", Put(Kept)]);
        foreach (var operations in transactions)
        {
            var body = $$"""{"then":[{{string.Join(',', operations)}}]}""";
            var answer = await PlacementCalls.SendAsync(node, "POST", "/v1/txn", body);
            if (answer is not { Status: 200 })
            {
                report.Say($"a transaction failed: {answer?.Text}");
                return;
            }
        }

        report.TookEffect($"{Rows} rows were deleted");
        await KillAsync(node);
        await Restart.RunAsync(context, [node], chance, report);
        await RequireAsync(
            context,
            node,
            $"only the row {Kept}",
            async () =>
                await PlacementCalls.SendAsync(node, "GET", $"/v1/kv?prefix={Prefix}&limit=2") is { Status: 200 } list
                && Client.RowsOf(list) is [{ Key: Kept }]
        );

        static string Put(string key) => $$"""{"op":"put","key":"{{key}}","value":"1"}""";
    }
}
