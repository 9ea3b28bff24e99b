using RaftCluster.Node.Consensus;

namespace RaftCluster.Node.Replication.Leaderless;

/// <summary>
/// Delays the response to the drop of a table without a leader until the other replicas reject the table. They apply
/// the drop later than the leader, and until then would acknowledge writes that can never be read.
/// </summary>
internal sealed class DropBarrier(CopyParts parts)
{
    private static readonly TimeSpan _pause = TimeSpan.FromMilliseconds(20);

    /// <summary>
    /// Waits for a majority of each partition's owners, and for a limited time for all members. This node has already
    /// applied the drop.
    /// </summary>
    /// <param name="table">The table's id: the revision that created it.</param>
    /// <param name="layout">Its last layout; null for a table that all voters store.</param>
    /// <param name="forAll">How long to wait for all members.</param>
    /// <param name="cancellation">Cancels the wait.</param>
    /// <returns>Whether a majority rejects the table.</returns>
    public async Task<bool> WaitAsync(long table, TableLayout? layout, TimeSpan forAll, CancellationToken cancellation)
    {
        var sets = layout?.Partitions.Select(one => one.Holders.Select(disk => disk.Node).ToArray()).ToList()
            ?? [[.. parts.Gossip.Holders.Nodes]];
        using var asking = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        var asked = parts.Gossip.Members.ToDictionary(
            node => node, node => AwaitRefusalAsync(node, table, asking.Token));
        Task members = Task.WhenAll(asked.Values);
        await members.WaitAsync(forAll, parts.Time, cancellation).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await foreach (var _ in Task.WhenEach(asked.Values))
        {
            if (sets.TrueForAll(IsBarred))
            {
                break;
            }
        }

        await asking.CancelAsync().ConfigureAwait(false);
        return sets.TrueForAll(IsBarred);

        bool IsBarred(string[] holders) => holders.Count(Refuses) > holders.Length / 2;

        // An owner that is no longer a member accepts no writes.
        bool Refuses(string node) =>
            asked.GetValueOrDefault(node) is null or { IsCompletedSuccessfully: true, Result: true };
    }

    private async Task<bool> AwaitRefusalAsync(string node, long table, CancellationToken cancellation)
    {
        try
        {
            if (node == parts.Options.Node)
            {
                await parts.Own.KeepDropAsync(table).WaitAsync(cancellation).ConfigureAwait(false);
                return true;
            }

            while (true)
            {
                var answer = await parts.Peers.AskAsync(node, CopyRequest.About(CopyQuestion.Read, table), PeerChannel.CopyReads)
                    .WaitAsync(cancellation).ConfigureAwait(false);
                if (answer?.IsRefused(CopyRefusal.TableGone) == true)
                {
                    return true;
                }

                await Task.Delay(_pause, parts.Time, cancellation).ConfigureAwait(false);
            }
        }
        catch (Exception ended) when (ended is OperationCanceledException or ObjectDisposedException)
        {
            return false;
        }
    }
}
