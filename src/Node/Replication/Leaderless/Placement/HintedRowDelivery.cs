using RaftCluster.Node.Consensus;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Copies;
using RaftCluster.StateMachine.Storage.Copies;

namespace RaftCluster.Node.Replication.Leaderless;

/// <summary>
/// Delivers hinted rows: rows on this node of partitions that it does not own. It sends them to all owners, and then
/// removes them. Such a row is its own durable hint, so this serves stand-ins, former owners, and coordinators that
/// keep a row for a silent owner.
/// </summary>
internal sealed class HintedRowDelivery(CopyParts services)
{
    /// <summary>
    /// While an owner is unreachable, the others get new hinted rows at this interval. In-memory hints are usually
    /// faster.
    /// </summary>
    private static readonly TimeSpan _retryDelay = TimeSpan.FromSeconds(5);

    /// <summary>For each partition that was found empty, its write counter at that time.</summary>
    private readonly Dictionary<long, long> _empty = [];
    private readonly Dictionary<long, Attempt> _partial = [];
    private volatile int _partitions;

    /// <summary>How many partitions still had hinted rows after the last pass.</summary>
    public int RemainingPartitions => _partitions;

    /// <summary>
    /// Serves <see cref="ReplicaRequestKind.Strays"/>: the last sweep generation in which a replica had rows of a
    /// partition.
    /// </summary>
    public static CopyAnswer Respond(LocalReplica replica, long partition) =>
        CopyAnswer.WithRecord(
            BitConverter.GetBytes(
                HasRows(replica, partition) ? long.MaxValue : replica.LastRemovalGeneration(partition)
            )
        );

    /// <summary>
    /// Reads that response: <see cref="long.MaxValue"/> if the replica has rows now, and -1 if it never had any.
    /// </summary>
    public static long GenerationOf(CopyAnswer response) => BitConverter.ToInt64(response.Record.Span);

    /// <summary>Makes one pass over all placed tables. Only one may run at a time.</summary>
    public async Task RunAsync(CancellationToken stop)
    {
        var replica = services.Local.Open();
        var remaining = 0;
        var disks = new Dictionary<string, Task<CopyAnswer?>>(StringComparer.Ordinal);
        foreach (var partition in services.Tables.Placed.SelectMany(Partitions.Of))
        {
            var writes = replica.WritesIn(partition);
            var replicaSet = services.ReplicasOf(partition);
            if (
                replicaSet.LocalIndex >= 0
                || replicaSet.Nodes.IsEmpty
                || _empty.GetValueOrDefault(partition, -1) == writes
                || services.Abandoned.Blocks(StorageKeys.TableOf(partition))
            )
            {
                continue;
            }

            if (!HasRows(replica, partition))
            {
                _empty[partition] = writes;
                _partial.Remove(partition);
                continue;
            }

            var attempt = new Attempt(
                replicaSet.Step,
                await ProbeOwnersAsync(replicaSet, disks, stop).ConfigureAwait(false),
                writes,
                0
            );
            var reachedAll = attempt.Reached == HolderSet.MaskOfFirst(replicaSet.Nodes.Length);
            var isDone =
                IsDue(partition, attempt)
                && await DeliverAsync(replica, partition, replicaSet, attempt.Reached, stop).ConfigureAwait(false);
            if (isDone && !reachedAll)
            {
                _partial[partition] = attempt with { At = services.Time.GetTimestamp() };
            }

            remaining += isDone && reachedAll ? 0 : 1;
        }

        _partitions = remaining;
        foreach (var gone in _empty.Keys.Concat(_partial.Keys).Where(IsGone).ToList())
        {
            _empty.Remove(gone);
            _partial.Remove(gone);
        }
    }

    private static bool HasRows(LocalReplica replica, long partition) =>
        PlaceRange.Of(partition) is var all && replica.LengthOf(all.From, all.To, 1, 0, descending: false) > 0;

    private bool IsGone(long partition) => services.Tables.IsGone(StorageKeys.TableOf(partition));

    private bool IsDue(long partition, Attempt now) =>
        now.Reached != 0
        && (
            !_partial.TryGetValue(partition, out var last)
            || (last.Step, last.Reached) != (now.Step, now.Reached)
            || (last.Writes != now.Writes && services.Time.GetElapsedTime(last.At) >= _retryDelay)
        );

    /// <summary>The mask of the owners that respond. A pass probes each node once.</summary>
    private async Task<ulong> ProbeOwnersAsync(
        HolderSet replicaSet,
        Dictionary<string, Task<CopyAnswer?>> disks,
        CancellationToken stop
    )
    {
        foreach (var node in replicaSet.Nodes.Where(node => node != services.Options.Node && !disks.ContainsKey(node)))
        {
            disks[node] = services.Peers.RequestAsync(
                node,
                CopyRequest.ForTable(ReplicaRequestKind.Disk, 0),
                PeerChannel.CopyReads
            );
        }

        var reached = 0ul;
        foreach (var (at, node) in replicaSet.Nodes.Index().Where(one => one.Item != services.Options.Node))
        {
            var response = await disks[node].WaitAsync(stop).ConfigureAwait(false);
            reached |=
                response is { IsDone: true } reply && DiskReply.Of(reply).Id == replicaSet.Disks[at] ? 1ul << at : 0;
        }

        return reached;
    }

    /// <returns>Whether the reached owners have all rows.</returns>
    private async Task<bool> DeliverAsync(
        LocalReplica replica,
        long partition,
        HolderSet replicaSet,
        ulong reached,
        CancellationToken stop
    )
    {
        Invariant.Holds(replicaSet.LocalIndex < 0, "a holder never hands its own partition over as strays");
        var targets = Enumerable.Range(0, replicaSet.Nodes.Length).Where(at => (reached & (1ul << at)) != 0);
        var removes = reached == HolderSet.MaskOfFirst(replicaSet.Nodes.Length);
        for (
            var remaining = PlaceRange.Of(partition);
            !remaining.IsEmpty && services.ReplicasOf(partition).Step == replicaSet.Step;

        )
        {
            var generation = services.Gossip.State.Generation;
            var page = CopyPage.Read(replica, remaining);
            var delivered = await Task.WhenAll(
                    targets.Select(at => SendRowsAsync(replicaSet, at, page.Rows, generation, stop))
                )
                .ConfigureAwait(false);
            if (delivered.Contains(false))
            {
                return false;
            }

            if (removes && page.Rows.Count > 0)
            {
                await RemoveAsync(replica, partition, replicaSet.Step, page.Rows).ConfigureAwait(false);
            }

            remaining = remaining.After(page.Range);
            await services.MoveRateLimit.PaceAsync(page.Bytes, stop).ConfigureAwait(false);
        }

        return true;
    }

    private async Task<bool> SendRowsAsync(
        HolderSet replicaSet,
        int at,
        IReadOnlyList<KeptRow> rows,
        long generation,
        CancellationToken stop
    )
    {
#if CHAOS
        if (StateMachine.Mutant.Is(StateMachine.PlacementMutants.DropUndelivered))
        {
            return true;
        }
#endif
        var losses = services.Gossip.State.Losses;
        var reads = rows.Select(row => CopyRequest.Read(row.StorageKey, row.Record));
        var remote = await services
            .Peers.RequestAllAsync(replicaSet.Nodes[at], reads, stop, keepsRecords: false)
            .ConfigureAwait(false);

        // These responses may be the first to report that this disk was abandoned.
        if (
            remote is null
            || !Array.TrueForAll(remote, response => replicaSet.IsFromExpectedDisk(at, response))
            || services.Abandoned.BlocksAny
            || !losses.Equals(services.Gossip.State.Losses)
        )
        {
            return false;
        }

        var writes = rows.Where((_, number) => remote[number].Kind != ReplicaResponseKind.Same)
            .Select(row => CopyRequest.Write(row.StorageKey, row.Record, generation));
        var stored = await services.Peers.RequestAllAsync(replicaSet.Nodes[at], writes, stop).ConfigureAwait(false);
        services.Metrics.HandoffRepairs.Add(stored?.Length ?? 0);
        return stored is not null && Array.TrueForAll(stored, response => replicaSet.IsFromExpectedDisk(at, response));
    }

    /// <summary>
    /// Removes delivered rows, after storing the layout and recording the removal. Otherwise, after a crash, this node
    /// could act as an owner, stamp with an origin whose rows it has lost, or tell a sweep that it had no hinted rows.
    /// </summary>
    private async Task RemoveAsync(LocalReplica replica, long partition, long step, IReadOnlyList<KeptRow> rows)
    {
        var generation = services.Gossip.State.Generation;
        await services.Layouts.PersistAsync(StorageKeys.TableOf(partition)).ConfigureAwait(false);
        await replica.RecordRemovalAsync(partition, generation).ConfigureAwait(false);
        await replica
            .ApplyAsync([
                .. rows.Select(row => new CopyWrite(
                    row.StorageKey,
                    stored =>
                        stored.Span.SequenceEqual(row.Record)
                        && services.ReplicasOf(partition).Step == step
                        && services.Gossip.State.Generation == generation
                            ? default
                            : stored
                )),
            ])
            .ConfigureAwait(false);
    }

    private readonly record struct Attempt(long Step, ulong Reached, long Writes, long At);
}
