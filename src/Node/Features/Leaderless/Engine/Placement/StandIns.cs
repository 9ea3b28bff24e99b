using RaftCluster.Node.Consensus;
using RaftCluster.StateMachine.Replicas;

namespace RaftCluster.Node.Features.Leaderless;

/// <summary>
/// Implements sloppy quorums, as in Dynamo, for placed tables, whose partitions are each stored by some members (the
/// owners). While owners are unreachable, and the request allows it, other members (stand-ins) store its rows and serve
/// them. <c>Quorums</c> turns to them after it has tried the owners, and <see cref="HintedRowDelivery"/> later delivers
/// those rows to the owners.
/// </summary>
/// <remarks>
/// For example, A, B and C own a partition, and B and C are down. A write with w=2 reaches A, and also goes to the
/// stand-ins D and E. It succeeds once one of them has stored it. A later read that reaches too few owners asks D and E
/// too. A <c>ReplicaSet</c> lists a partition's owners, and its <c>Replicas</c> is their number.
/// </remarks>
internal sealed class StandIns(LeaderlessServices services)
{
    /// <summary>After this long, another stand-in is tried, or the request continues with what it has.</summary>
    private static readonly TimeSpan _lateAfter = TimeSpan.FromMilliseconds(150);

    /// <summary>
    /// A partition's stand-ins, in order of preference: the members that do not own it. Those with the weight 0, which
    /// are to store no partitions, are left out. The order comes from a hash of the partition and the member's name, so
    /// every node tries the same ones, and a read finds what a write has left.
    /// </summary>
    public IEnumerable<string> Of(long partition, ReplicaSet replicaSet)
    {
        var settings = services.Layouts.Settings;
        return services
            .Gossip.MemberNames.Where(node => !replicaSet.Nodes.Contains(node) && settings.CandidateOf(node).Weight > 0)
            .OrderBy(node => Planner.Rank(partition, node));
    }

    /// <summary>Reads a row from stand-ins and from this node's replica.</summary>
    /// <param name="canContinue">
    /// Whether the request can continue without a record: it is a write, or a read to which an owner has responded. If
    /// so, the wait lasts at most <see cref="_lateAfter"/>. If not, it lasts until one has a record or all respond.
    /// </param>
    /// <returns>
    /// The records of those that have one. A stand-in without the row is no evidence that the row is absent.
    /// </returns>
    public async Task<List<ReadOnlyMemory<byte>>> FindAsync(
        byte[] storageKey,
        ReplicaSet replicaSet,
        bool canContinue,
        CancellationToken cancellation
    )
    {
        // A write needs at most one stand-in for each owner, so that many are queried. The local replica is read below.
        var pending = Of(StorageKeys.PartitionOf(storageKey), replicaSet)
            .Where(node => node != services.Options.Node && !IsDown(node))
            .Take(replicaSet.Replicas)
            .Select(node => ReadFromAsync(node, storageKey))
            .ToList();
        Task all = Task.WhenAll(pending);

        // Wait in short intervals, so that a first record ends the wait for slow stand-ins.
        while (true)
        {
            await all.WaitAsync(_lateAfter, services.Time, cancellation)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            var isFinished = all.IsCompleted || cancellation.IsCancellationRequested;
            var found = RecordsSoFar(pending, storageKey);
            if (isFinished || canContinue || found.Count > 0)
            {
                return found;
            }
        }
    }

    /// <summary>Writes a row to stand-ins. This node's disk is the last resort.</summary>
    /// <param name="targetCount">How many stand-ins get it: one for each unreachable owner.</param>
    /// <param name="requiredCount">
    /// How many the request waits for: as many as its quorum lacks. With 0 or less, it waits for none.
    /// </param>
    /// <param name="cancellation">Cancels the wait, but not the writes.</param>
    /// <returns>How many have it on their disks.</returns>
    public async Task<int> WriteAsync(
        ReplicaRequest write,
        ReplicaSet replicaSet,
        int targetCount,
        int requiredCount,
        CancellationToken cancellation
    )
    {
        var candidates = CandidatesFor(write.StorageKey, replicaSet);
        var pending = new List<Task<bool>>();
        var acknowledged = 0;
        SendToNext(Math.Max(targetCount, requiredCount));
        while (acknowledged < requiredCount && pending.Count > 0 && !cancellation.IsCancellationRequested)
        {
            // Wait until a write ends or the time is up, and then count the writes that have ended.
            Task any = Task.WhenAny(pending);
            await any.WaitAsync(_lateAfter, services.Time, cancellation)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            var ended = pending.FindAll(task => task.IsCompleted);
            var stored = (await Task.WhenAll(ended)).Count(isStored => isStored);
            pending.RemoveAll(ended.Contains);
            acknowledged += stored;

            // Replace each stand-in that has failed. If none has responded in time, try one more.
            var failed = ended.Count - stored;
            SendToNext(ended.Count == 0 ? 1 : failed);
        }

        return acknowledged;

        void SendToNext(int count)
        {
            while (count-- > 0 && candidates.TryDequeue(out var node))
            {
                pending.Add(WriteToAsync(node, write));
            }
        }
    }

    /// <summary>The records that have arrived, and the local one. A node without the row has an empty one.</summary>
    private List<ReadOnlyMemory<byte>> RecordsSoFar(List<Task<ReplicaResponse?>> reads, byte[] storageKey) =>
        reads
            .Where(read => read is { IsCompletedSuccessfully: true, Result.IsAccepted: true })
            .Select(read => read.Result!.Value.Record)
            .Append(services.Local.Open().Find(storageKey))
            .Where(record => !record.IsEmpty)
            .ToList();

    /// <summary>The nodes that a write tries as stand-ins, in that order.</summary>
    private Queue<string> CandidatesFor(byte[] storageKey, ReplicaSet replicaSet)
    {
        // One stand-in for each owner, and as many again to replace those that fail.
        var others = Of(StorageKeys.PartitionOf(storageKey), replicaSet)
            .Where(node => !IsDown(node))
            .Take(2 * replicaSet.Replicas);

        // This node comes last, unless it is on that list already. As an owner it can't stand in, because its disk
        // would count twice.
        var isOwner = replicaSet.IncludesThisNode;
        return new Queue<string>(isOwner ? others : others.Union([services.Options.Node]));
    }

    /// <summary>Whether the connection for writes or the one for reads to another node has failed recently.</summary>
    private bool IsDown(string node) =>
        node != services.Options.Node
        && (
            services.Peers.QueueTo(node, PeerChannel.CopyWrites).IsDown
            || services.Peers.QueueTo(node, PeerChannel.CopyReads).IsDown
        );

    /// <summary>
    /// Requests a row from another node; null if no response comes. It names no known record, so the node always sends
    /// the one that it has.
    /// </summary>
    private Task<ReplicaResponse?> ReadFromAsync(string node, byte[] storageKey) =>
        services.Peers.RequestAsync(node, ReplicaRequest.Read(storageKey, known: default), PeerChannel.CopyReads);

    /// <summary>Writes a row to one stand-in, which may be this node, and returns whether it is on that disk.</summary>
    private async Task<bool> WriteToAsync(string node, ReplicaRequest write)
    {
        if (node != services.Options.Node)
        {
            return await services.Peers.RequestAsync(node, write, PeerChannel.CopyWrites) is { IsAccepted: true };
        }

        // Queue the merge into the local replica, whose writer then calls back. It counts only if the writer has
        // finished it (isWritten), and the merge has not rejected the record as outdated or for a low disk.
        var merge = services.PrepareMerge(write);
        var stored = new TaskCompletionSource<bool>(TaskCreationOptions.RunContinuationsAsynchronously);
        services
            .Local.Open()
            .Write(merge.Write, isWritten => stored.SetResult(isWritten && merge.Response.IsAccepted), write.Length);
        return await stored.Task;
    }
}
