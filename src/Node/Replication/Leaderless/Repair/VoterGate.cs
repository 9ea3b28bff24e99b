using RaftCluster.Node.Consensus;

namespace RaftCluster.Node.Replication.Leaderless;

/// <summary>
/// Delays a change of the voters, on the leader, until no table that all voters store can lose a row by it. A majority
/// of the remaining voters must have caught up since the last change, and the node itself must have fetched or
/// delivered its rows.
/// </summary>
internal sealed class VoterGate(CopyParts parts, CopyServer server)
{
    private const string Look = "the nodes work on it, so retry; 'raftctl table copies TABLE' shows the replicas";

    /// <summary>How long one request waits for the replicas.</summary>
    private static readonly TimeSpan _timeLimit = TimeSpan.FromSeconds(2);

    private static readonly TimeSpan _pause = TimeSpan.FromMilliseconds(50);

    /// <inheritdoc cref="ICopyDuties.PrepareVoteChangeAsync"/>
    public async ValueTask<string?> PrepareAsync(string node, bool isAlive, CancellationToken cancellation)
    {
        if (parts.Tables.OfVoters.Count == 0)
        {
            return null;
        }

        var all = parts.Gossip.Holders;
        var staying = all.Nodes.Remove(node);
        var newest = parts.Tables.OfVoters.Max(table => table.Created);
        using var timeout = new CancellationTokenSource(_timeLimit, parts.Time);
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancellation, timeout.Token);
        var ready = isAlive ? AwaitAsync(node, CopyRequest.About(CopyQuestion.Prepare, newest), limit.Token) : Task.FromResult(true);

        // Majorities overlap across only one change. So a majority must have everything that was acknowledged before
        // the last one.
        var settled = 0;
        var question = CopyRequest.About(CopyQuestion.Settled, newest);
        var answers = staying.Select(other => AwaitAsync(other, question, limit.Token)).ToList();
        await foreach (var answer in Task.WhenEach(answers))
        {
            if (await answer.ConfigureAwait(false) && ++settled > staying.Length / 2)
            {
                break;
            }
        }

        var isReady = await ready.ConfigureAwait(false);
        await limit.CancelAsync().ConfigureAwait(false);
        if (settled <= staying.Length / 2)
        {
            var areSettled = await Task.WhenAll(answers).ConfigureAwait(false);
            return "too few replicas of the tables without a leader are complete and compared since the members changed "
                + $"last, so this waits for {string.Join(", ", staying.Where((_, at) => !areSettled[at]))}: {Look}";
        }

        if (!isAlive && all.Nodes.Contains(node))
        {
            LossWarnings.SilentVoter(parts.Logger, node);
        }

        if (isReady)
{
return null;
}

if (all.Nodes.Contains(node))
{
return $"{node} has yet to deliver its rows of the tables without a leader: {Look}";
}

return $"{node} has yet to be filled with the rows of the tables without a leader: {Look}";
    }

    /// <inheritdoc cref="ICopyDuties.PrepareRemovalAsync"/>
    public async ValueTask<string?> PrepareRemovalAsync(string node, CancellationToken cancellation)
    {
        if (parts.Tables.OfVoters is not [var table, ..])
        {
            return null;
        }

        using var timeout = new CancellationTokenSource(_timeLimit, parts.Time);
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancellation, timeout.Token);
        var ping = CopyRequest.About(CopyQuestion.Ping, table.Created);
        return await AwaitAsync(node, ping, limit.Token, answer => !PingReply.Of(answer).OwesRows).ConfigureAwait(false)
            ? null
            : $"{node} has yet to deliver its rows of the tables without a leader: {Look}";
    }

    private async Task<bool> AwaitAsync(
        string node, CopyRequest request, CancellationToken limit, Func<CopyAnswer, bool>? isEnough = null)
    {
        try
        {
            while (await server.AskAsync(node, [request], limit, PeerChannel.CopyReads)
                .ConfigureAwait(false) is not [var answer]
                || isEnough?.Invoke(answer) == false)
            {
                await Task.Delay(_pause, parts.Time, limit).ConfigureAwait(false);
            }

            return true;
        }
        catch (Exception ended) when (ended is OperationCanceledException or ObjectDisposedException)
        {
            return false;
        }
    }
}
