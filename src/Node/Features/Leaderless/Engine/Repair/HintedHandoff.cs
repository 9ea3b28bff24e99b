using RaftCluster.StateMachine.Replicas;

namespace RaftCluster.Node.Features.Leaderless;

/// <summary>
/// Hinted handoff: remembers which rows another replica has missed writes of (the hints), and sends it those rows as
/// soon as it responds again. Each such replica has its own task. A hint is only a key in memory: the delivery reads
/// the row's current record from the local replica.
/// </summary>
/// <param name="onOverflow">
/// Called for a node whose hints have exceeded their memory limit or were lost. A comparison of the two replicas
/// (anti-entropy) must then find the rows that it lacks.
/// </param>
internal sealed class HintedHandoff(LeaderlessServices services, Action<string> onOverflow) : IAsyncDisposable
{
    private const int RowsPerBatch = 1000;
    private const int BytesPerBatch = 4 << 20;

    private static readonly TimeSpan _probeInterval = TimeSpan.FromMilliseconds(100);

    private readonly CancellationTokenSource _stopping = new();
    private readonly Lock _gate = new();
    private readonly Dictionary<string, (Hints Hints, Task Running)> _deliveries = new(StringComparer.Ordinal);

    public IReadOnlyDictionary<string, int> Waiting
    {
        get
        {
            lock (_gate)
            {
                return _deliveries.ToDictionary(one => one.Key, one => one.Value.Hints.Count, StringComparer.Ordinal);
            }
        }
    }

    /// <summary>
    /// Records that a node missed a write. <paramref name="isStoredLocally"/> is false if this node is no replica of
    /// the row. It then also stores the row now, because the delivery would otherwise have nothing to send.
    /// </summary>
    public void AddHint(string node, in ReplicaRequest write, bool isStoredLocally)
    {
        if (node == services.Options.Node || !services.Gossip.MemberNames.Contains(node))
        {
            // The owners of a placed table's partition can still include a former disk of this node, or a former
            // member. That disk never returns, and the one that replaces it fetches all rows anyway.
            return;
        }

        if (!isStoredLocally)
        {
            // Nothing waits for this write. The delivery drains the replica's queue before it reads the row.
            services
                .Local.Open()
                .Write(services.PrepareMerge(write).Write, onCompleted: static _ => { }, bytes: write.Length);
        }

        lock (_gate)
        {
            if (_stopping.IsCancellationRequested)
            {
                return;
            }

            if (!_deliveries.TryGetValue(node, out var delivery))
            {
                delivery = StartDelivery(node);
                _deliveries[node] = delivery;
            }

            var hasFitted = delivery.Hints.Add(write.StorageKey);
            if (hasFitted)
            {
                return;
            }
        }

        // The hint did not fit. The callback runs outside the lock.
        onOverflow(node);
    }

    /// <summary>Stops the deliveries. The remaining hints are lost.</summary>
    public async ValueTask DisposeAsync()
    {
        await _stopping.CancelAsync();
        Task running;
        lock (_gate)
        {
            running = Task.WhenAll(_deliveries.Values.Select(one => one.Running));
        }

        await running;
        _stopping.Dispose();
    }

    /// <summary>Creates a node's queue of hints, and starts its delivery. Called under the lock.</summary>
    private (Hints Hints, Task Running) StartDelivery(string node)
    {
        var hints = new Hints();

        // Task.Run keeps the delivery from starting on this thread, which holds the lock.
        var running = BackgroundTasks.RunAsync(
            "hinted handoff",
            OnFailure.Restart,
            _ => Task.Run(() => RunAsync(node, hints), CancellationToken.None),
            _stopping.Token
        );
        return (hints, running);
    }

    /// <summary>Delivers a node's hints until none is left, or it is no longer a member.</summary>
    private async Task RunAsync(string node, Hints hints)
    {
        try
        {
            // The node has just missed a write, so it counts as silent at first.
            var isResponding = false;
            while (!TryFinish(node, hints))
            {
                // While the node does not respond, a single row probes whether it is back.
                await Task.Delay(isResponding ? TimeSpan.Zero : _probeInterval, services.Time, _stopping.Token);
                var storageKeys = hints.Take(isResponding ? RowsPerBatch : 1);
                var delivered = await DeliverAsync(node, storageKeys);
                isResponding = delivered > 0;
                // Put the undelivered hints back. New ones may have filled the queue meanwhile.
                var haveAllFitted = hints.Return(storageKeys[delivered..]);
                if (!haveAllFitted)
                {
                    onOverflow(node);
                }
            }
        }
        catch (Exception ended) when (ended is OperationCanceledException or ObjectDisposedException)
        {
            // This node is stopping. It compares its replica with the others when it restarts.
        }
        catch
        {
            // The hints in flight are lost, so a comparison must find their rows. The task is restarted for the others.
            onOverflow(node);
            throw;
        }
    }

    /// <summary>
    /// Ends a node's delivery if it has no hints or is no longer a member, and returns whether it has. The lock keeps a
    /// new hint from being added to a queue that nothing delivers.
    /// </summary>
    private bool TryFinish(string node, Hints hints)
    {
        var isMember = services.Gossip.MemberNames.Contains(node);
        lock (_gate)
        {
            return (hints.Count == 0 || !isMember) && _deliveries.Remove(node);
        }
    }

    /// <summary>Sends a node the current records of some rows, up to a batch's size.</summary>
    /// <returns>How many of the leading keys no longer need a hint.</returns>
    private async Task<int> DeliverAsync(string node, List<byte[]> storageKeys)
    {
        var replica = services.Local.Open();
        // The write that left a hint may still be queued for this node's disk.
        await replica.DrainAsync();

        // The counter of tombstone sweeps, from before the rows are read. By it, the receiver rejects a delayed row
        // whose tombstone it has removed meanwhile.
        var readAt = services.BeginRead();
        var writes = new List<ReplicaRequest>();
        var count = 0;
        for (var bytes = 0; count < storageKeys.Count && bytes < BytesPerBatch; count++)
        {
            // A row that is no longer here was removed by a sweep, a drop, or a delivery to all its owners. Its hint is
            // obsolete, and counts as delivered.
            var storageKey = storageKeys[count];
            if (MaySend(node, storageKey) && replica.Find(storageKey) is { IsEmpty: false } record)
            {
                writes.Add(ReplicaRequest.Write(storageKey, record, readAt));
                bytes += record.Length;
            }
        }

        if (await services.Peers.RequestAllAsync(node, writes, _stopping.Token) is null)
        {
            // A response is missing or is a rejection, so all hints stay.
            return 0;
        }

        services.Metrics.HandoffRepairs.Add(writes.Count);
        return count;
    }

    /// <summary>
    /// Whether the node still owns a row, and its table has not abandoned this disk (<c>--accept-loss</c>). Otherwise
    /// the hint is obsolete.
    /// </summary>
    private bool MaySend(string node, byte[] storageKey) =>
        services.ReplicasOf(StorageKeys.PartitionOf(storageKey)).Nodes.Contains(node)
        && !services.Abandoned.Blocks(StorageKeys.TableOf(storageKey));
}
