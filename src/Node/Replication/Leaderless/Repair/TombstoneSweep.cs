using RaftCluster.Node.Consensus;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Replicas;
using RaftCluster.StateMachine.Storage;
using RaftCluster.StateMachine.Storage.Replicas;

namespace RaftCluster.Node.Replication.Leaderless;

/// <summary>
/// Removes the tombstones of deleted and expired rows, without letting an old version return. Each write between
/// replicas names the generation in which its record was read, a counter that only sweeps raise. Removal takes two
/// passes.
/// <para>The first sends a tombstone to every member, marks it (remembers its hash), and then starts a new generation.
/// The second makes all members reject records that were read before that generation, and removes the tombstone if it
/// is unchanged. So no older version is left on a disk or in flight, however long it was delayed. An absent member
/// delays all this.</para>
/// <para>Each voter sweeps a share of the keys. A placed partition is swept by its first owner, and only its owners get
/// the tombstone; the other members must confirm that they have had no hinted row of it (one kept for an owner) since
/// that generation started.</para>
/// </summary>
/// <remarks>
/// For example, a row is deleted in generation 7, while a repair with its old value is delayed in the network. The
/// first pass gives every member the tombstone, and starts generation 8. The second raises the minimum generation to 8,
/// and removes the tombstone. When the repair arrives, it names generation 7, and is rejected.
/// </remarks>
internal sealed class TombstoneSweep(LeaderlessServices services, ReplicaServer server)
{
    /// <summary>
    /// The maximum number of tombstones that a pass marks. Each takes eight bytes, and those of two passes are in
    /// memory.
    /// </summary>
    private static readonly long _maxMarks = MemoryPlan.OfProcess.SweepMarks;

    // The sorted marks of the last pass, and the generation that it started afterwards.
    private List<ulong> _marks = [];
    private long _markGeneration;
    private long _remainingTombstones;

    /// <summary>How many tombstones the last pass left in this replica.</summary>
    public long RemainingTombstones => Volatile.Read(ref _remainingTombstones);

    /// <summary>Makes one pass over all tables. Only one may run at a time.</summary>
    public async Task RunAsync(CancellationToken stop)
    {
        var members = services.Gossip.Membership;
        // A learner stores only partitions of placed tables.
        var tables = members.LocalIndex < 0 ? services.Tables.Placed : services.Tables.Leaderless;
        if (tables.Count == 0)
        {
            return;
        }

        Invariant.Holds(
            _markGeneration <= services.Gossip.State.Generation,
            "only a generation that has begun is required"
        );
        // From now on, reject records that were read before the last pass marked its tombstones.
        services.Gossip.Merge(services.Gossip.State with { MinGeneration = _markGeneration });
        // A ping must name a table, and any will do.
        var anyTable = tables.First().Created;
        // Removing tombstones needs every member to respond. Freeing the values of expired rows needs only a majority.
        var timeOfAll = AwaitsFormerDisks() ? null : await PingAsync(members, anyTable, stop).ConfigureAwait(false);
        var agreedTime = timeOfAll ?? await TimeOfMajorityAsync(members, anyTable, stop).ConfigureAwait(false);
        var marks = new List<ulong>();
        var remainingTombstones = 0L;
        foreach (var (table, partition) in tables.SelectMany(Partitions.Of, (table, partition) => (table, partition)))
        {
            var replica = await services.Local.OpenAsync(table.Created).ConfigureAwait(false);
            var replicaSet = services.ReplicasOf(partition);
            var swept = new SweptPartition(
                members,
                partition,
                replicaSet,
                services.CheckRequest(table, default) is not null
            );
            // Scan this node's rows of the partition page by page, and sweep the dead ones: those without a live
            // version.
            for (var unscanned = StorageKeyRange.Of(partition); !unscanned.IsEmpty && replicaSet.LocalIndex >= 0; )
            {
                var generation = services.Gossip.State.Generation;
                var at = agreedTime ?? services.Clock.Now;
                var page = ReplicaPage.Read(replica, unscanned);
                var dead = page
                    .Rows.Where(row =>
                        services.Metrics.DecodeOrCountUnreadable(row.Record) is { } read && Tombstones.IsDead(read, at)
                    )
                    .ToList();
                if (agreedTime is not null)
                {
                    await ExpiredValues.RemoveAsync(replica, table.Definition.Conflicts, dead).ConfigureAwait(false);
                }

                var marksBeforePage = marks.Count;
                int? forgotten = 0;
                if (timeOfAll is not null)
                {
                    var responsibleFor = dead.FindAll(swept.IsResponsibleFor);
                    forgotten = await SweepAsync(swept, responsibleFor, marks, generation, stop).ConfigureAwait(false);
                }

                if (forgotten is null)
                {
                    // A rejection affects only this page. But once a member is unreachable, the pass removes nothing
                    // more.
                    marks.RemoveRange(marksBeforePage, marks.Count - marksBeforePage);
                    if (await PingAsync(members, table.Created, stop).ConfigureAwait(false) is null)
                    {
                        timeOfAll = null;
                    }
                }

                remainingTombstones += dead.Count - (forgotten ?? 0);
                unscanned = unscanned.After(page.Range);
                await services.CompareRateLimit.PaceAsync(page.Bytes, stop).ConfigureAwait(false);
            }
        }

        Volatile.Write(ref _remainingTombstones, remainingTombstones);
        if (timeOfAll is not null)
        {
            marks.Sort();
            // Start a generation even without marks, because replicas detect a rollback by the generations.
            _marks = await StartGenerationAsync(members, anyTable, stop).ConfigureAwait(false) ? marks : [];
        }
    }

    /// <summary>
    /// Whether disks from before a recovery may still join. They count as unreachable members until an operator resumes
    /// the moves.
    /// </summary>
    private bool AwaitsFormerDisks() =>
        services.Tables.Placed.Any(table =>
            services.Layouts.Of(table.Created) is { } layout
            && services.Layouts.Settings.AwaitsResume(layout, services.Options.Epoch)
        );

    /// <summary>
    /// Starts a generation above every member's, and announces it to them. The first ping learns their generations, and
    /// the second spreads the new one. Returns whether all have it.
    /// </summary>
    private async Task<bool> StartGenerationAsync(ReplicaNodes members, long table, CancellationToken stop)
    {
        if (await PingAsync(members, table, stop).ConfigureAwait(false) is null)
        {
            return false;
        }

        var next = services.Gossip.State.Generation + 1;
        services.Gossip.Merge(services.Gossip.State with { Generation = next });
        var isAnnounced = await PingAsync(members, table, stop).ConfigureAwait(false) is not null;
        _markGeneration = isAnnounced ? next : _markGeneration;
        return isAnnounced;
    }

    /// <summary>
    /// Sweeps one page's tombstones on all replicas: removes those that the last pass marked, and sends and marks the
    /// others.
    /// </summary>
    /// <returns>How many tombstones were removed; null if a member did not respond.</returns>
    private async Task<int?> SweepAsync(
        SweptPartition swept,
        List<StoredReplicaRow> dead,
        List<ulong> marks,
        long generation,
        CancellationToken stop
    )
    {
        if (dead.Count == 0)
        {
            return 0;
        }

        var mayForget = true;
        if (dead.Exists(row => _marks.BinarySearch(swept.MarkOf(row)) >= 0))
        {
            mayForget = await HadNoHintedRowsAsync(swept, stop).ConfigureAwait(false);
        }

        // Ask each replica whether it has the same record. It returns none if it does, or if it lacks the row.
        var reads = dead.ConvertAll(row => ReplicaRequest.Read(row.StorageKey, row.Record));
        var responses = await SendToAllAsync(swept, reads, stop, keepsRecords: false).ConfigureAwait(false);
        if (responses is null)
        {
            return null;
        }

        var requests = new List<ReplicaRequest>();
        var floor = 0L;
        foreach (var (at, row) in dead.Index())
        {
            // A tombstone can go if the last pass marked it, and every replica has either the same record or none.
            var isRemovable =
                mayForget
                && _marks.BinarySearch(swept.MarkOf(row)) >= 0
                && responses.TrueForAll(member => member[at].Record.IsEmpty);
            if (isRemovable && Tombstones.WithoutColumns(row.Record) is { } withoutColumns)
            {
                // A tombstone with merged columns first loses them, and goes in the next pass. Otherwise a row that is
                // recreated meanwhile could get old columns from a replica that still has it.
                requests.Add(ReplicaRequest.Write(row.StorageKey, withoutColumns, generation));
                marks.Add(swept.MarkOf(row with { Record = withoutColumns }));
            }
            else if (isRemovable)
            {
                floor = Math.Max(floor, Tombstones.Latest(ReplicaRecord.Read(row.Record).Seen));
                requests.Add(
                    new ReplicaRequest(
                        ReplicaRequestKind.Forget,
                        row.StorageKey,
                        ReplicaRecord.HashOf(row.Record),
                        default
                    )
                );
            }
            else if (marks.Count < _maxMarks)
            {
                // Mark it for the next pass, and send it if any replica lacks it.
                marks.Add(swept.MarkOf(row));
                if (responses.Exists(member => member[at].Kind != ReplicaResponseKind.Same))
                {
                    requests.Add(ReplicaRequest.Write(row.StorageKey, row.Record, generation));
                }
            }
        }

        // New writes must be later than the tombstones that are removed, so raise the floor of timestamps first.
        services.Gossip.Merge(services.Gossip.State with { TimestampFloor = floor });
        return await SendToAllAsync(swept, requests, stop).ConfigureAwait(false) is null
            ? null
            : requests.Count(request => request.Kind == ReplicaRequestKind.Forget);
    }

    /// <summary>
    /// Whether no other member has had hinted rows of a partition since the marks. Having none now is not enough: one
    /// that was delivered since may still be in flight.
    /// </summary>
    private async Task<bool> HadNoHintedRowsAsync(SweptPartition swept, CancellationToken stop)
    {
#if CHAOS
        if (StateMachine.Mutant.Is(StateMachine.PlacementMutants.SweepIgnoresHintedRows))
        {
            return true;
        }
#endif
        ReplicaRequest[] requests =
        [
            ReplicaRequest.ForTable(ReplicaRequestKind.Ping, swept.Partition),
            ReplicaRequest.ForTable(ReplicaRequestKind.HintedRows, swept.Partition),
        ];
        var others = swept.ReplicaSet.IsPlaced
            ? swept.Members.Nodes.Concat(swept.Members.Learners).Except(swept.ReplicaSet.Nodes)
            : [];
        var responses = await Task.WhenAll(others.Select(node => server.RequestAsync(node, requests, stop)))
            .ConfigureAwait(false);
        return Array.TrueForAll(
            responses,
            reply => reply is not null && HintedRowDelivery.GenerationOf(reply[1]) < _markGeneration
        );
    }

    /// <summary>Exchanges the gossip state with every member.</summary>
    /// <returns>
    /// The time of the slowest clock, so that one fast clock removes no row; null if a member did not respond.
    /// </returns>
    private async Task<long?> PingAsync(ReplicaNodes members, long table, CancellationToken stop)
    {
        var responses = await SendToAllAsync(members, [ReplicaRequest.ForTable(ReplicaRequestKind.Ping, table)], stop)
            .ConfigureAwait(false);
        return responses?.Min(member => PingReply.Of(member[0]).Time);
    }

    /// <summary>The time of the slowest clock among the responding voters; null if they are no majority.</summary>
    private async Task<long?> TimeOfMajorityAsync(ReplicaNodes members, long table, CancellationToken stop)
    {
        ReplicaRequest[] ping = [ReplicaRequest.ForTable(ReplicaRequestKind.Ping, table)];
        var responses = await Task.WhenAll(members.Nodes.Select(node => server.RequestAsync(node, ping, stop)))
            .ConfigureAwait(false);
        var times = responses.OfType<ReplicaResponse[]>().Select(response => PingReply.Of(response[0]).Time).ToList();
        return times.Count >= members.Majority ? times.Min() : null;
    }

    /// <summary>
    /// Sends requests to all replicas that get a partition's tombstones; null if one fails, or the replicas have
    /// changed meanwhile.
    /// </summary>
    private async Task<List<ReplicaResponse[]>?> SendToAllAsync(
        SweptPartition swept,
        List<ReplicaRequest> requests,
        CancellationToken stop,
        bool keepsRecords = true
    )
    {
        var (members, partition, replicaSet, _) = swept;
        if (!replicaSet.IsPlaced)
        {
            return await SendToAllAsync(members, requests, stop, keepsRecords).ConfigureAwait(false);
        }

        // The first owner is this node, so it comes last.
        var responses = new List<ReplicaResponse[]>();
        for (var at = replicaSet.Nodes.Length - 1; at >= 0; at--)
        {
            var reply = await server
                .RequestAsync(replicaSet.Nodes[at], requests, stop, keepsRecords: keepsRecords)
                .ConfigureAwait(false);
            if (reply is null || !Array.TrueForAll(reply, response => replicaSet.IsFromExpectedDisk(at, response)))
            {
                return null;
            }

            responses.Add(reply);
        }

        return
            services.ReplicasOf(partition).Version == replicaSet.Version
            && services.Gossip.Membership.Configuration == members.Configuration
            ? responses
            : null;
    }

    /// <summary>
    /// Sends requests to every member. This node comes last, so after a failure it still has the tombstones that remain
    /// elsewhere.
    /// </summary>
    private async Task<List<ReplicaResponse[]>?> SendToAllAsync(
        ReplicaNodes members,
        List<ReplicaRequest> requests,
        CancellationToken stop,
        bool keepsRecords = true
    )
    {
        var responses = new List<ReplicaResponse[]>();
        foreach (
            var node in members
                .Learners.Concat(members.Nodes)
                .Where(node => node != services.Options.Node)
                .Append(services.Options.Node)
        )
        {
            if (
                await server.RequestAsync(node, requests, stop, keepsRecords: keepsRecords).ConfigureAwait(false)
                is not { } responded
            )
            {
#if CHAOS
                if (StateMachine.Mutant.Is(StateMachine.Mutant.ForgetWhileAway))
                {
                    continue;
                }

#endif
                return null;
            }

            responses.Add(responded);
        }

        return services.Gossip.Membership.Configuration == members.Configuration ? responses : null;
    }

    /// <summary>
    /// A partition that a pass is sweeping. <paramref name="IsLoading"/> is set while its table rejects requests on
    /// this node, as it does until a restore has loaded its rows.
    /// </summary>
    private sealed record SweptPartition(ReplicaNodes Members, long Partition, ReplicaSet ReplicaSet, bool IsLoading)
    {
        /// <summary>
        /// Whether this node is responsible for removing a tombstone: as the first owner of a placed partition that is
        /// not moving, or otherwise as the voter that the key's hash selects.
        /// </summary>
        public bool IsResponsibleFor(StoredReplicaRow row) =>
            ReplicaSet.IsPlaced
                ? ReplicaSet is { LocalIndex: 0, Next: 0 } && !IsLoading
                : ReplicaRecord.HashOf(row.StorageKey) % (ulong)ReplicaSet.Nodes.Length == (ulong)ReplicaSet.LocalIndex;

        /// <summary>
        /// The hash by which a pass remembers a tombstone. For a placed partition, it also mixes in the version of the
        /// owners and the configuration of the members, so that a change of either invalidates the mark. The shift
        /// keeps small changes of those two counters from cancelling each other out.
        /// </summary>
        public ulong MarkOf(StoredReplicaRow row) =>
            ReplicaPage.HashOf(row)
            ^ (ReplicaSet.IsPlaced ? (ulong)(ReplicaSet.Version ^ (Members.Configuration << 24)) : 0);
    }
}
