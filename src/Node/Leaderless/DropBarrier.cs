using RaftCluster.Node.Consensus;

namespace RaftCluster.Node.Leaderless;

/// <summary>
/// Holds the answer to a table's drop back until the other copies refuse the table. They apply the drop later than the leader does, and
/// until then would acknowledge writes that nobody can read.
/// </summary>
internal sealed class DropBarrier(CopyParts parts)
{
    private static readonly TimeSpan _pause = TimeSpan.FromMilliseconds(20);

    /// <summary>Waits for a majority of the voters, and for a while for all members. This node has applied the drop.</summary>
    /// <param name="table">The revision that made the table.</param>
    /// <param name="forAll">How long a member that is away may hold the answer back.</param>
    /// <param name="cancellation">Ends the wait.</param>
    /// <returns>Whether a majority refuses the table.</returns>
    public async Task<bool> WaitAsync(long table, TimeSpan forAll, CancellationToken cancellation)
    {
        var all = parts.Gossip.Holders;
        using var asking = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        Task<bool>[] voters = [.. all.Nodes.Select(node => AwaitRefusalAsync(node, table, asking.Token))];
        Task members = Task.WhenAll([.. voters, .. all.Learners.Select(node => AwaitRefusalAsync(node, table, asking.Token))]);
        await members.WaitAsync(forAll, parts.Time, cancellation).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);

        var refusing = 0;
        await foreach (var voter in Task.WhenEach(voters))
        {
            if (await voter.ConfigureAwait(false) && ++refusing == all.Majority)
            {
                break;
            }
        }

        await asking.CancelAsync().ConfigureAwait(false);
        return refusing == all.Majority;
    }

    private async Task<bool> AwaitRefusalAsync(string node, long table, CancellationToken cancellation)
    {
        try
        {
            while (node != parts.Options.Node)
            {
                var answer = await parts.Peers.AskAsync(node, CopyRequest.About(CopyQuestion.Read, table), PeerChannel.CopyReads)
                    .WaitAsync(cancellation).ConfigureAwait(false);
                if (answer?.IsRefused(CopyRefusal.TableGone) == true)
                {
                    break;
                }

                await Task.Delay(_pause, parts.Time, cancellation).ConfigureAwait(false);
            }

            return true;
        }
        catch (OperationCanceledException)
        {
            return false;
        }
    }
}
