using RaftCluster.Node.Consensus;

namespace RaftCluster.Node.Leaderless;

/// <summary>
/// Holds the answer to a table's drop back until the other copies refuse the table. They apply the drop later than the leader does, and
/// until then would acknowledge writes that nobody can read.
/// </summary>
internal sealed class DropBarrier(CopyParts parts)
{
    private static readonly TimeSpan _pause = TimeSpan.FromMilliseconds(20);

    /// <summary>
    /// Waits for a majority of each partition's holders, and for a while for all members. This node has applied the
    /// drop.
    /// </summary>
    /// <param name="table">The revision that made the table.</param>
    /// <param name="layout">Its last layout; null for a table of all voters.</param>
    /// <param name="forAll">How long a member that is away may hold the answer back.</param>
    /// <param name="cancellation">Ends the wait.</param>
    /// <returns>Whether a majority refuses the table.</returns>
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

        // A holder that is no member any more takes no write.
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
