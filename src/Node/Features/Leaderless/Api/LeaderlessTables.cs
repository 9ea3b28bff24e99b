using RaftCluster.Node.Api;
using RaftCluster.Node.Core.Membership;
using RaftCluster.Node.Core.Routing;
using RaftCluster.Node.Core.Tables;
using RaftCluster.Node.Operations.Supervision;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Versions;

namespace RaftCluster.Node.Features.Leaderless;

internal sealed class LeaderlessTables(LeaderlessNode node) : ILeaderlessTables
{
    private static readonly TimeSpan _maxWaitForAllReplicas = TimeSpan.FromSeconds(1);

    /// <summary>Separate from the log's throttle, so that these writes never wait for a leader.</summary>
    public WriteThrottle Throttle { get; } = new() { MayWaitForReplicas = true };

    public TableRouter Tables => node.Tables;

    public int Voters => node.Replicas;

    public int MembersWithWeight => node.Placement.MembersWithWeight;

    public int OpenConflicts => node.OpenConflicts;

    public long FoundConflicts(ConflictRule rule) => node.FoundConflicts(rule);

    public Task PollMembersAsync(TimeSpan timeout, CancellationToken cancellation) =>
        node.Placement.PollMembersAsync(timeout, cancellation);

    public Operation? PlaceNewTable(string table, int replicas, int partitions) =>
        node.Placement.FirstLayout(replicas, partitions, table) is { } layout ? PlacementRows.Put(table, layout) : null;

    public MemberBody WithPlacement(MemberBody member)
    {
        var placement = node.Placement.Settings.Of(member.Id);
        return member with { Zone = placement.Zone, Weight = placement.Weight };
    }

    public string? ZoneOf(string member) => node.ZoneOf(member);

    public ulong RecordedDiskOf(string member) => ReplicaFacts.RecordedDiskOf(node, member);

    public IReadOnlyList<ShardedTableFacts> ShardedTables() => ReplicaFacts.ShardedTables(node);

    public async ValueTask<Problem?> CheckRowsAsync(
        Table table,
        Func<IEnumerable<ReadOnlyMemory<byte>>, Problem?> check,
        CancellationToken cancellation
    )
    {
        var majority = new RowOptions(R: RowOptions.Majority, Sloppy: false);
        for (KeyRange? rest = KeyRange.All; rest is { } range; )
        {
            var (page, refusal) = await node.Pages.ReadAsync(table, range, descending: false, majority, cancellation);
            if (refusal is not null)
            {
                return ReplicaRejections.Of(refusal);
            }

            if (check(page!.Rows.Select(static row => row.Row.Value)) is { } problem)
            {
                return problem;
            }

            rest = page.Rest;
        }

        return null;
    }

    public Task<Result> ConfirmDropAsync(
        RequestContext request,
        IRowReader rows,
        Table table,
        Result.Dropped dropped
    ) => AwaitReplicasAsync(request, table.Created, PlacementRows.Find(rows, table, dropped.Revision - 1), dropped);

    public async ValueTask ReadRangeAsync(RequestContext request, Table table, RangeQuery query)
    {
        var problem =
            RequestedQuorums.OfRead(request, table, n: null, out var options)
            ?? await request.Node.AccessProof.CheckAsync(request, table, writes: false);
        await (problem is null ? ReplicaScan.RunAsync(request, table, query, options) : request.RejectAsync(problem));
    }

    public ValueTask<IReadOnlyList<ConflictView>> ListConflictsAsync(
        RequestContext request,
        Table table,
        byte[]? start,
        int maxRows
    ) => LeaderlessConflicts.ListAsync(request, table, start, maxRows);

    private async Task<Result> AwaitReplicasAsync(
        RequestContext request,
        long created,
        TableLayout? layout,
        Result.Dropped dropped
    )
    {
        using var deadline = request.StartDeadline();
        var waitForAll = TimeSpan.FromTicks(Math.Min(_maxWaitForAllReplicas.Ticks, deadline.Remaining.Ticks / 2));
        return await node.Drops.WaitAsync(created, layout, waitForAll, deadline.Token)
            ? dropped
            : new Result.Rejected(
                new Problem(
                    ProblemCode.DurabilityTimeout,
                    "the table was dropped, but too few of its replicas have confirmed the drop so far"
                )
                {
                    Outcome = ProblemOutcome.Applied,
                    Revision = dropped.Revision,
                }
            );
    }
}
