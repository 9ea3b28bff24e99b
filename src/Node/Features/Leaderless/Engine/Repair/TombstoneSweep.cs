using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Replicas;
using RaftCluster.StateMachine.Storage;
using RaftCluster.StateMachine.Storage.Replicas;

namespace RaftCluster.Node.Features.Leaderless;

/// <summary>
/// Removes the tombstones of deleted and expired rows from all replicas, without letting an old version return. A
/// tombstone is the record that a delete leaves, so that it wins over older copies of the row. Without sweeps,
/// tombstones would fill the disks.
/// </summary>
/// <remarks>
/// A tombstone may go only when no older version of its row is left, on a disk or in a delayed message. Delayed
/// messages are stopped by the generation, a counter that all members share and only sweeps raise. Each write between
/// replicas names the generation in which its record was read, and is rejected if that is below a minimum. So a
/// tombstone takes two passes. For a row that was deleted in generation 7:
/// <list type="number">
/// <item>The first pass sends the tombstone to every replica, remembers its hash (fingerprint), and then starts
/// generation 8.</item>
/// <item>The second pass makes 8 the minimum on all members, and removes the tombstone if it is unchanged. A delayed
/// repair with the row's old value names generation 7, and is rejected.</item>
/// </list>
/// Each call of <see cref="RunAsync"/> is the second pass for the tombstones that the last call remembered, and the
/// first for the others. Both need every member to respond. A placed table is split into partitions, each stored by
/// some members, its owners. Any other table is one partition, which all voters store. <see cref="SweptPartition"/>
/// says which replica sweeps a tombstone, and TombstoneSweep.Requests.cs sends the requests.
/// </remarks>
internal sealed partial class TombstoneSweep(LeaderlessServices services, ReplicaServer server)
{
    /// <summary>
    /// How many tombstones a pass may remember. Each takes eight bytes, and those of two passes are in memory.
    /// </summary>
    private static readonly long _maxFingerprints = MemoryPlan.OfProcess.SweepMarks;

    /// <summary>The sorted fingerprints of the tombstones from the last pass that reached every member.</summary>
    private List<ulong> _lastPassFingerprints = [];

    /// <summary>The generation that the last pass started at its end.</summary>
    private long _lastPassGeneration;
    private long _remainingTombstones;

    /// <summary>How many tombstones the last pass left in this replica.</summary>
    public long RemainingTombstones => Volatile.Read(ref _remainingTombstones);

    /// <summary>Makes one pass over all tables. <c>ReplicaMaintenance</c> runs only one at a time.</summary>
    public async Task RunAsync(CancellationToken stop)
    {
        var members = services.Gossip.Membership;
        // A learner has no index among the voters, and stores only partitions of placed tables.
        var isLearner = members.LocalIndex < 0;
        var tables = isLearner ? services.Tables.Placed : services.Tables.Leaderless;

        // By an old list of members, a pass could raise the minimum generation without the current ones. They would
        // then take their folders for old copies.
        if (tables.Count == 0 || services.Local.IsCatchingUp)
        {
            return;
        }

        RejectRecordsFromBeforeLastPass();

        // A ping must name a table, and any will do.
        var tableForPings = tables.First().Created;
        var pass = await BeginPassAsync(members, tableForPings, stop);
        foreach (var table in tables)
        {
            foreach (var partition in Partitions.Of(table))
            {
                await ScanPartitionAsync(pass, table, partition, stop);
            }
        }

        Volatile.Write(ref _remainingTombstones, pass.RemainingTombstones);
        if (pass.AreAllReachable)
        {
            pass.Fingerprints.Sort();

            // Start a generation even without tombstones, because the counter has a second use: a node whose stored
            // generation is below the minimum knows that its folder was replaced by an old copy.
            var isStarted = await StartGenerationAsync(members, tableForPings, stop);
            _lastPassFingerprints = isStarted ? pass.Fingerprints : [];
        }
    }

    /// <summary>
    /// Raises the minimum generation to the one that the last pass started: 8 in the class's example. A record that was
    /// read before then may be older than the tombstones which this pass removes. The gossip state holds the minimum,
    /// and <c>Merge</c> only ever raises its values.
    /// </summary>
    private void RejectRecordsFromBeforeLastPass()
    {
        Expect.That(
            _lastPassGeneration <= services.Gossip.State.Generation,
            "only a generation that has begun is required"
        );
        services.Gossip.Merge(services.Gossip.State with { MinGeneration = _lastPassGeneration });
    }

    /// <summary>
    /// Pings the members, which spreads the new minimum generation, and finds the time of their slowest clock. Who
    /// responds decides how much the pass may do:
    /// <list type="bullet">
    /// <item>All members: it sends and removes tombstones.</item>
    /// <item>Only a majority: it just turns this replica's expired rows into tombstones.</item>
    /// <item>Fewer: it only counts the tombstones.</item>
    /// </list>
    /// </summary>
    private async Task<Pass> BeginPassAsync(ReplicaNodes members, long tableForPings, CancellationToken stop)
    {
        if (!AwaitsFormerDisks() && await PingAllAsync(members, tableForPings, stop) is { } slowestClock)
        {
            return new Pass(members, slowestClock) { AreAllReachable = true };
        }

        return new Pass(members, await PingMajorityAsync(members, tableForPings, stop)) { AreAllReachable = false };
    }

    /// <summary>
    /// Whether the cluster was recovered from one node, and its other nodes may still rejoin with their old rows. The
    /// tombstones must stay for those, so they count as unreachable members until an operator runs <c>raftctl placement
    /// resume</c>.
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
        if (await PingAllAsync(members, table, stop) is null)
        {
            return false;
        }

        var next = services.Gossip.State.Generation + 1;
        services.Gossip.Merge(services.Gossip.State with { Generation = next });
        var isAnnounced = await PingAllAsync(members, table, stop) is not null;
        _lastPassGeneration = isAnnounced ? next : _lastPassGeneration;
        return isAnnounced;
    }

    /// <summary>Finds a partition's deleted and expired rows in this replica, page by page, and sweeps them.</summary>
    private async Task ScanPartitionAsync(Pass pass, Table table, long partition, CancellationToken stop)
    {
        var replica = await services.Local.OpenAsync(table.Created);
        var replicaSet = services.ReplicasOf(partition);
        // A placed partition is not swept while its table rejects requests, as until a restore has loaded its rows.
        var rejectsRequests = services.CheckRequest(table, options: default) is not null;
        var swept = new SweptPartition(pass.Members, partition, replicaSet, rejectsRequests);
        var isStoredHere = replicaSet.IncludesThisNode;
        var unscanned = StorageKeyRange.Of(partition);
        while (isStoredHere && !unscanned.IsEmpty)
        {
            // Before the page is read, because the writes of its records must name the generation of that read.
            var readAt = services.BeginRead();
            // Without a majority, the local clock serves only to count the tombstones, and nothing is changed.
            var now = pass.SlowestClock ?? services.Clock.Now;
            var page = ReplicaPage.Read(replica, unscanned);
            var dead = FindDeadRows(page, now);
            if (pass.HasMajority)
            {
                // This turns the expired rows into tombstones, in the local replica and in the list.
                await ExpiredValues.RemoveAsync(replica, table.Definition.Conflicts, dead);
            }

            var removed = pass.AreAllReachable ? await SweepOwnShareAsync(pass, table, swept, dead, readAt, stop) : 0;
            pass.RemainingTombstones += dead.Count - removed;
            unscanned = unscanned.After(page.Range);
            await services.CompareRateLimit.PaceAsync(page.Bytes, stop);
        }
    }

    /// <summary>
    /// The rows whose versions are all deleted or expired at <paramref name="now"/>, in microseconds since 1970.
    /// </summary>
    private List<StoredReplicaRow> FindDeadRows(ReplicaPage page, long now) =>
        page
            .Rows.Where(row =>
                services.Metrics.DecodeOrCountUnreadable(row.Record) is { } read && Tombstones.IsDead(read, now)
            )
            .ToList();

    /// <summary>
    /// Sweeps those of a page's tombstones that this node is responsible for: each is swept by only one of its
    /// replicas, on behalf of all. Returns how many it has removed.
    /// </summary>
    private async Task<int> SweepOwnShareAsync(
        Pass pass,
        Table table,
        SweptPartition swept,
        List<StoredReplicaRow> dead,
        ReadPoint readAt,
        CancellationToken stop
    )
    {
        var fingerprints = pass.Fingerprints;
        var countBeforePage = fingerprints.Count;
        var share = dead.FindAll(swept.IsResponsibleFor);
        if (await SweepPageAsync(swept, share, fingerprints, readAt, stop) is { } removed)
        {
            return removed;
        }

        // The sweep has failed. Some replica may lack this page's tombstones, so the next pass must not remove them.
        fingerprints.RemoveRange(countBeforePage, fingerprints.Count - countBeforePage);

        // If all members still respond, one has only rejected a request, and the pass continues with the next page.
        pass.AreAllReachable = await PingAllAsync(pass.Members, table.Created, stop) is not null;
        return 0;
    }

    /// <summary>
    /// Sweeps one page's tombstones on all replicas: removes those that the last pass remembered, and sends the others,
    /// which it adds to <paramref name="fingerprints"/>.
    /// </summary>
    /// <returns>How many tombstones were removed; null if a replica did not respond, or rejected a request.</returns>
    private async Task<int?> SweepPageAsync(
        SweptPartition swept,
        List<StoredReplicaRow> dead,
        List<ulong> fingerprints,
        ReadPoint readAt,
        CancellationToken stop
    )
    {
        if (dead.Count == 0)
        {
            return 0;
        }

        // Step 1: if some tombstone is due for removal, ask the members that do not own the partition. They get no
        // tombstones, so a hinted row (one kept for the owners) on any of them could bring a deleted row back.
        var mayRemove = true;
        if (dead.Exists(row => WasSentByLastPass(swept, row)))
        {
            mayRemove = await HadNoHintedRowsAsync(swept, stop);
        }

        // Step 2: ask each replica what it has of each row: the same tombstone, nothing, or another record, whose
        // content is not needed. responses[r][i] is the response of replica r for dead[i].
        var reads = dead.ConvertAll(row => ReplicaRequest.Read(row.StorageKey, row.Record));
        var responses = await SendToReplicasAsync(swept, reads, stop, keepsRecords: false);
        if (responses is null)
        {
            return null;
        }

        // Step 3: decide which tombstones to remove, and which to send.
        var (requests, latestRemovedTime) = ChooseRequests(swept, dead, responses, mayRemove, fingerprints, readAt);

        // Step 4: send those requests. They also tell all nodes to stamp new writes later than the removed tombstones
        // (TimestampFloor). A write with an earlier stamp would succeed on a replica that has removed the tombstone,
        // but lose on one that still has it.
        services.Gossip.Merge(services.Gossip.State with { TimestampFloor = latestRemovedTime });
        return await SendToReplicasAsync(swept, requests, stop) is null
            ? null
            : requests.Count(request => request.Kind == ReplicaRequestKind.Forget);
    }

    /// <summary>
    /// Decides for each tombstone whether it is removed now, or sent to all replicas so that the next pass may remove
    /// it. It adds the latter to <paramref name="fingerprints"/>.
    /// </summary>
    /// <returns>The requests for all replicas, and the time of the latest tombstone that they remove.</returns>
    private (List<ReplicaRequest> Requests, long LatestRemovedTime) ChooseRequests(
        SweptPartition swept,
        List<StoredReplicaRow> dead,
        List<ReplicaResponse[]> responses,
        bool mayRemove,
        List<ulong> fingerprints,
        ReadPoint readAt
    )
    {
        var requests = new List<ReplicaRequest>();
        var latestRemovedTime = 0L;
        foreach (var (rowIndex, row) in dead.Index())
        {
            var isRemovable =
                mayRemove && WasSentByLastPass(swept, row) && NoReplicaHasOtherRecord(responses, rowIndex);
            if (isRemovable && Tombstones.WithoutColumns(row.Record) is { } withoutColumns)
            {
                // In a table that merges concurrent writes by column, a tombstone still has the row's old columns.
                // Replicas remove it at different moments, so a row that is recreated on one could merge with the old
                // columns on another. So strip the columns now, and remove the tombstone in the next pass.
                requests.Add(ReplicaRequest.Write(row.StorageKey, withoutColumns, readAt));
                fingerprints.Add(swept.FingerprintOf(row with { Record = withoutColumns }));
            }
            else if (isRemovable)
            {
                var lastWriteTime = Tombstones.Latest(ReplicaRecord.Read(row.Record).Seen);
                latestRemovedTime = Math.Max(latestRemovedTime, lastWriteTime);
                requests.Add(RemoveIfUnchanged(row));
            }
            else if (fingerprints.Count < _maxFingerprints)
            {
                // The tombstone is new, or its removal must wait, so this counts as its first pass: remember it, and
                // send it if any replica lacks it. Those beyond the limit wait for a later pass.
                fingerprints.Add(swept.FingerprintOf(row));
                if (responses.Exists(replica => replica[rowIndex].Kind != ReplicaResponseKind.Same))
                {
                    requests.Add(ReplicaRequest.Write(row.StorageKey, row.Record, readAt));
                }
            }
        }

        return (requests, latestRemovedTime);
    }

    private bool WasSentByLastPass(SweptPartition swept, StoredReplicaRow row) =>
        _lastPassFingerprints.BinarySearch(swept.FingerprintOf(row)) >= 0;

    /// <summary>
    /// Whether every replica has either the same tombstone or nothing for a row. Only those two responses are empty.
    /// </summary>
    private static bool NoReplicaHasOtherRecord(List<ReplicaResponse[]> responses, int rowIndex) =>
        responses.TrueForAll(replica => replica[rowIndex].Record.IsEmpty);

    private static ReplicaRequest RemoveIfUnchanged(StoredReplicaRow row) =>
        new(ReplicaRequestKind.Forget, row.StorageKey, ReplicaRecord.HashOf(row.Record), Record: default);

    /// <summary>The state of one pass over all tables.</summary>
    /// <param name="SlowestClock">
    /// The time by which rows count as expired, so that one fast clock expires none early. It is null if no majority
    /// has responded, and the pass then only counts tombstones.
    /// </param>
    private sealed record Pass(ReplicaNodes Members, long? SlowestClock)
    {
        public bool HasMajority => SlowestClock is not null;

        /// <summary>Whether every member has responded so far. Otherwise it sends and removes no tombstones.</summary>
        public bool AreAllReachable { get; set; }

        /// <summary>The tombstones that it has sent to every replica, so that the next pass may remove them.</summary>
        public List<ulong> Fingerprints { get; } = [];

        public long RemainingTombstones { get; set; }
    }
}
