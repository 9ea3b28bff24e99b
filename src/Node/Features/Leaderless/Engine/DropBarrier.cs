using RaftCluster.Node.Consensus;

namespace RaftCluster.Node.Features.Leaderless;

/// <summary>
/// Delays the response to the drop of a table without a leader until the other replicas reject the table. They apply
/// the drop later than the leader, and until then would acknowledge writes that can never be read. <c>TableDrop</c>
/// calls this once the drop is committed.
/// </summary>
internal sealed class DropBarrier(LeaderlessServices services)
{
    private static readonly TimeSpan _pollInterval = TimeSpan.FromMilliseconds(20);

    /// <summary>
    /// Waits for a majority of each partition's owners, and for a limited time for all members. This node has already
    /// applied the drop.
    /// </summary>
    /// <param name="table">The table's id: the revision that created it.</param>
    /// <param name="layout">
    /// Its last layout (the owners of each partition); null for a table that all voters store.
    /// </param>
    /// <returns>Whether those majorities reject the table; false if the wait is cancelled before that.</returns>
    public async Task<bool> WaitAsync(
        long table,
        TableLayout? layout,
        TimeSpan timeoutForAll,
        CancellationToken cancellation
    )
    {
        var ownerSets = OwnerSetsOf(layout);
        using var polling = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        var rejections = services.Gossip.MemberNames.ToDictionary(
            node => node,
            node => WaitForRejectionAsync(node, table, polling.Token)
        );

        // First wait for all members, but only for a limited time.
        Task allMembers = Task.WhenAll(rejections.Values);
        await allMembers
            .WaitAsync(timeoutForAll, services.Time, cancellation)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);

        // Then wait as long as it takes until a majority of each set of owners rejects the table. Any two majorities
        // overlap, so from then on no write can reach a majority.
        await foreach (var _ in Task.WhenEach(rejections.Values))
        {
            if (ownerSets.TrueForAll(MajorityRejects))
            {
                break;
            }
        }

        await polling.CancelAsync();
        return ownerSets.TrueForAll(MajorityRejects);

        bool MajorityRejects(string[] owners) => owners.Count(Rejects) > owners.Length / 2;

        // An owner that is no longer a member has no task here, and accepts no writes.
        bool Rejects(string node) =>
            rejections.GetValueOrDefault(node) is null or { IsCompletedSuccessfully: true, Result: true };
    }

    /// <summary>
    /// The nodes that store each partition (its owners), or the voters for a table without a layout. The future owners
    /// of a moving partition are left out, because a write needs its quorum among the current ones too.
    /// </summary>
    private List<string[]> OwnerSetsOf(TableLayout? layout)
    {
        if (layout is null)
        {
            string[] voters = [.. services.Gossip.Membership.Nodes];
            return [voters];
        }

        return [.. layout.Partitions.Select(partition => partition.Owners.Select(disk => disk.Node).ToArray())];
    }

    /// <summary>Polls a member until it rejects the table as dropped; false if the wait is cancelled.</summary>
    private async Task<bool> WaitForRejectionAsync(string node, long table, CancellationToken cancellation)
    {
        try
        {
            if (node == services.Options.Node)
            {
                // This node rejects the table already. Store the drop, so that it still does after a crash.
                await services.Local.PersistDropAsync(table).WaitAsync(cancellation);
                return true;
            }

            while (true)
            {
                var response = await services
                    .Peers.RequestAsync(
                        node,
                        ReplicaRequest.ForTable(ReplicaRequestKind.Read, table),
                        PeerChannel.CopyReads
                    )
                    .WaitAsync(cancellation);
                if (response?.IsRejected(ReplicaRejection.TableDropped) == true)
                {
                    return true;
                }

                await Task.Delay(_pollInterval, services.Time, cancellation);
            }
        }
        catch (Exception ended) when (ended is OperationCanceledException or ObjectDisposedException)
        {
            return false;
        }
    }
}
