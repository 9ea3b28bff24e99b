using System.Collections.Immutable;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Tables;
using RaftCluster.Shared;

namespace RaftCluster.Node.Features.Leaderless;

/// <summary>
/// Delays a member's removal, on the leader, until no placed table can lose a row by it. Such a table is split into
/// partitions, each stored by some members, its owners. A live member gets the weight (share of the partitions) 0, and
/// must hand off all its rows. A dead one may go if half of each partition's owners remain.
/// </summary>
/// <remarks>
/// The caller is <c>ReplicaGate</c>, in the consensus layer, which decides whether the member is alive or dead.
/// </remarks>
internal sealed class LeavingGate(
    LeaderlessServices services,
    ReplicaServer server,
    DiskMonitor diskMonitor,
    Action wakeMaintenance
)
{
    /// <summary>
    /// The member is asked about this many tables at once whether it has hinted rows: rows that it keeps for a
    /// partition's owners, and has yet to deliver.
    /// </summary>
    private const int TablesAtOnce = 16;

    /// <summary>How long one removal request waits for the member to hand off its rows.</summary>
    private static readonly TimeSpan _timeLimit = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan _pollInterval = TimeSpan.FromMilliseconds(50);

    /// <summary>Whether a member has begun to hand off its partitions for its removal, under any leader.</summary>
    public bool IsLeaving(string node) =>
        services.Tables.Placed.Count > 0 && services.Layouts.Settings.Of(node).IsLeaving;

    /// <inheritdoc cref="IReplicaMembership.TableThatNeeds"/>
    public string? TableThatNeeds(string node, IReadOnlyList<string> unreachable)
    {
        var settings = diskMonitor.WithReports(services.Layouts.Settings);
        var others = services.Gossip.MemberNames.Except(unreachable).Select(settings.CandidateOf).ToList();

        // With a small w, the unreachable members alone may have acknowledged a write.
        var needing =
            services.Tables.Leaderless.FirstOrDefault(table =>
                new RowOptions().FewestCopiesIn(table) <= unreachable.Count
            )
            ?? services.Tables.Placed.FirstOrDefault(table => RejectIfRowsWouldBeLost(table, node, others) is not null);
        return needing?.Name;
    }

    /// <summary>Makes a member hand off its partitions, and waits briefly for that. The caller retries.</summary>
    /// <returns>Null if it may be removed now. Otherwise why not, which is final if a retry can't help.</returns>
    public async ValueTask<RemovalWait?> PrepareAsync(string node, bool isAlive, CancellationToken cancellation)
    {
        if (services.Tables.Placed.Count == 0)
        {
            return null;
        }

        // The other members, with the disks and weights that they have last reported.
        var settings = diskMonitor.WithReports(services.Layouts.Settings);
        var others = services.Gossip.MemberNames.Where(other => other != node).Select(settings.CandidateOf).ToList();
        if (!isAlive)
        {
            return CheckDeadMember(node, others);
        }

        if (!others.Exists(member => member.Weight > 0))
        {
            return new RemovalWait(
                $"no other member has a placement weight above 0, so none can take the partitions of {node}",
                IsFinal: true
            );
        }

        return await HandOffAsync(node, cancellation);
    }

    /// <inheritdoc cref="IReplicaMembership.CancelLeavingAsync"/>
    public async Task<WeightRestoration> CancelAsync(string node, bool isAlive, CancellationToken cancellation)
    {
        if (services.Layouts.Settings.Of(node) is { IsLeaving: true, FormerWeight: null })
        {
            return WeightRestoration.NotRecorded;
        }

        var proposal = await services.Layouts.Rows.ChangeSettingsAsync(
            settings =>
                settings.Of(node) is { IsLeaving: true, FormerWeight: { } weight } member
                    ? settings.With(node, member with { Weight = weight, IsLeaving = !isAlive })
                    : settings,
            cancellation
        );
        wakeMaintenance();
        return proposal is null || PlacementRows.IsDone(proposal)
            ? WeightRestoration.Committed
            : WeightRestoration.Failed;
    }

    /// <summary>
    /// Marks a live member as leaving, and waits briefly until it has no rows left. Returns null then, and otherwise
    /// what the removal is still waiting for.
    /// </summary>
    private async Task<RemovalWait?> HandOffAsync(string node, CancellationToken cancellation)
    {
        // The reason to report if the caller times out. Each step below updates it.
        var why = $"{node} does not respond";
        var hasBegun = false;
        try
        {
            // A member that is down can move no partition, and must keep its weight. So first check that it responds,
            // by asking for its disk id, which needs no table.
            ReplicaRequest[] probe = [ReplicaRequest.ForTable(ReplicaRequestKind.Disk, ReplicaRequest.NoTable)];
            var responses = await server.RequestAsync(node, probe, cancellation, PeerChannel.CopyReads);
            if (responses is null)
            {
                return new RemovalWait(why, IsFinal: false);
            }

            // Commit the weight 0, and wake the loop that runs PartitionMover, which then moves the member's partitions
            // away. Poll until it has no rows left.
            why = $"{node} is about to hand its partitions over, so retry";
            hasBegun = true;
            await services.Layouts.Rows.ChangeSettingsAsync(latest => MarkLeaving(latest, node), cancellation);
            wakeMaintenance();
            var started = services.Time.GetTimestamp();
            while (services.Time.GetElapsedTime(started) <= _timeLimit)
            {
                if (await DescribeRemainingRowsAsync(node, cancellation) is not { } remaining)
                {
                    return null;
                }

                why = remaining;
                await Task.Delay(_pollInterval, services.Time, cancellation);
            }
        }
        catch (OperationCanceledException) when (cancellation.IsCancellationRequested)
        {
            // The caller has timed out. The last reason is the most useful one.
        }

        // Add the members that hold up moves, because they are silent or low on space.
        return new RemovalWait(
            string.Join("; ", [why, .. diskMonitor.Obstacles().Select(obstacle => obstacle.Why)]),
            IsFinal: false
        )
        {
            HasBegun = hasBegun,
        };
    }

    /// <summary>A dead member can hand nothing off, so it may either go now (null) or not at all.</summary>
    private RemovalWait? CheckDeadMember(string node, List<Candidate> others) =>
        services
            .Tables.Placed.Select(table => RejectIfRowsWouldBeLost(table, node, others))
            .FirstOrDefault(why => why is not null);

    /// <summary>
    /// Sets a member's weight to 0, unless a concurrent removal has left it the last member with a weight.
    /// </summary>
    private PlacementSettings MarkLeaving(PlacementSettings settings, string node) =>
        settings.Of(node) is not { IsLeaving: true, Weight: 0 }
        && services.Gossip.MemberNames.Any(other => other != node && settings.CandidateOf(other).Weight > 0)
            ? settings.With(
                node,
                settings.Of(node) with
                {
                    Weight = 0,
                    IsLeaving = true,
                    FormerWeight = diskMonitor.WithReports(settings).CandidateOf(node).Weight,
                }
            )
            : settings;

    /// <summary>
    /// Rejects the removal of a dead member if a partition would keep less than half of its current or next owners;
    /// otherwise null.
    /// </summary>
    private RemovalWait? RejectIfRowsWouldBeLost(Table table, string node, List<Candidate> others)
    {
        // A table's id is the revision that created it. Next has the owners after a move, and is otherwise empty. The
        // count is null if the table has just been dropped.
        var lost = services
            .Layouts.Of(table.Created)
            ?.Partitions.Count(layout => WouldKeepTooFew(layout.Owners) || WouldKeepTooFew(layout.Next));
        return lost is null or 0
            ? null
            : new RemovalWait(
                $"{node} does not respond, and without it {Plural.Of(lost, "partition")} of {table.Name} would keep "
                    + $"less than half of {(lost == 1 ? "its" : "their")} replicas: start it, or give up the writes "
                    + $"that only the missing disks have with 'raftctl table compare {table.Name} --accept-loss'",
                IsFinal: true
            );

        // Half of the owners overlap every majority, and so still have each write that a majority acknowledged: 2 of 3,
        // 2 of 4, or 3 of 5. Only the disks that another member still has count.
        bool WouldKeepTooFew(ImmutableArray<Disk> owners) =>
            Has(owners, node) && 2 * PartitionMover.SurvivingDisks(owners, others).Count < owners.Length;
    }

    /// <summary>Describes why a leaving member still has rows that a placed table needs; null if it has none.</summary>
    private async Task<string?> DescribeRemainingRowsAsync(string node, CancellationToken stop)
    {
        var settings = services.Layouts.Settings;

        // The commit of the weight has failed, or MarkLeaving has declined it.
        if (settings.Of(node).Weight != 0)
        {
            return $"the placement weight of {node} is not 0 yet, so retry";
        }

        var tables = services.Tables.Placed;
        return DescribeOwnedPartitions(node, tables, settings) ?? await DescribeHintedRowsAsync(node, tables, stop);
    }

    /// <summary>Describes the first table of which a member still owns partitions; null if there is none.</summary>
    private string? DescribeOwnedPartitions(string node, IReadOnlyList<Table> tables, PlacementSettings settings)
    {
        foreach (var table in tables)
        {
            // Next has the owners after a partition's move.
            var layout = services.Layouts.Of(table.Created);
            var owned = layout?.Partitions.Count(part => Has(part.Owners, node) || Has(part.Next, node)) ?? 0;
            if (owned > 0)
            {
                // Moves wait for an operator who has paused them, and also after a recovery or a restore.
                var isPaused = settings.IsPaused || settings.AwaitsResume(layout!, services.Options.Epoch);
                var advice = isPaused
                    ? "partition moves are paused, so run 'raftctl placement resume'"
                    : "they are being moved as long as all their owners respond, so retry later; see 'raftctl table "
                        + $"placement {table.Name}'";
                var held = Plural.Of(owned, "partition");
                return $"{node} has weight 0 now, and still holds {held} of {table.Name}: {advice}";
            }
        }

        return null;
    }

    /// <summary>
    /// Describes the first table of which a member may have rows that it has yet to deliver to their owners; null if
    /// there is none.
    /// </summary>
    private async Task<string?> DescribeHintedRowsAsync(
        string node,
        IReadOnlyList<Table> tables,
        CancellationToken stop
    )
    {
        foreach (var chunk in tables.Chunk(TablesAtOnce))
        {
            var mayHaveRows = await Task.WhenAll(chunk.Select(table => MayHaveHintedRowsAsync(node, table, stop)));
            if (chunk.Where((_, at) => mayHaveRows[at]).FirstOrDefault() is { } unfinished)
            {
                return $"{node} has not yet delivered its rows of {unfinished.Name} to all of their owners, so retry; "
                    + $"see 'raftctl table copies {unfinished.Name}'";
            }
        }

        return null;
    }

    private static bool Has(ImmutableArray<Disk> owners, string node) => owners.Any(disk => disk.Node == node);

    /// <summary>Whether a member has rows of any partition of a table, or does not respond.</summary>
    private async Task<bool> MayHaveHintedRowsAsync(string node, Table table, CancellationToken stop)
    {
        // A fence request goes first, which gives it the newest layout, and makes it finish its pending writes.
        var requests = Partitions
            .Of(table)
            .Select(partition => ReplicaRequest.ForTable(ReplicaRequestKind.HintedRows, partition))
            .Prepend(services.Layouts.FenceRequest(table.Created));
        var responses = await server.RequestAsync(node, requests, stop, PeerChannel.CopyReads);

        // Null means that a request has failed. The first response is that to the fence.
        return responses is null || responses.Skip(1).Any(static response => new HintedRowsReply(response).HasRowsNow);
    }
}
