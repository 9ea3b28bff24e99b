using RaftCluster.Node.Consensus;
using RaftCluster.StateMachine.Copies;

namespace RaftCluster.Node.Replication.Leaderless;

/// <summary>
/// Implements sloppy quorums for placed tables. While owners of a partition are unreachable, other members (stand-ins)
/// store its rows and serve them. <see cref="Strays"/> later delivers those rows to the owners.
/// </summary>
internal sealed class StandIns(CopyParts parts)
{
    /// <summary>After this long, another stand-in is tried, or the request continues with what it has.</summary>
    private static readonly TimeSpan _late = TimeSpan.FromMilliseconds(150);

    /// <summary>
    /// A partition's stand-ins, in order of preference: the members with a weight that do not own it.
    /// </summary>
    public IEnumerable<string> Of(long partition, HolderSet holders)
    {
        var settings = parts.Layouts.Settings;
        return parts.Gossip.Members
            .Where(node => !holders.Nodes.Contains(node) && settings.CandidateOf(node).Weight > 0)
            .OrderBy(node => Planner.Rank(partition, node));
    }

    /// <summary>Reads a row from stand-ins and from this node's replica.</summary>
    /// <param name="place">The row's storage key.</param>
    /// <param name="holders">Its replica set.</param>
    /// <param name="canGoOn">
    /// Whether the request can continue without a record, and so does not wait for slow nodes.
    /// </param>
    /// <param name="cancellation">Cancels the wait.</param>
    /// <returns>
    /// The records of those that have one. A stand-in without the row is no evidence that the row is absent.
    /// </returns>
    public async Task<List<ReadOnlyMemory<byte>>> FindAsync(
        byte[] place, HolderSet holders, bool canGoOn, CancellationToken cancellation)
    {
        var asked = Of(CopyKey.PartitionOf(place), holders).Where(node => node != parts.Options.Node && !IsDown(node))
            .Take(holders.Copies)
            .Select(node => parts.Peers.AskAsync(node, CopyRequest.Read(place, default), PeerChannel.CopyReads))
            .ToList();
        Task all = Task.WhenAll(asked);
        while (true)
        {
            await all.WaitAsync(_late, parts.Time, cancellation).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            var isOver = all.IsCompleted || cancellation.IsCancellationRequested;
            var found = asked.Where(answer => answer is { IsCompletedSuccessfully: true, Result.IsDone: true })
                .Select(answer => answer.Result!.Value.Record)
                .Append(parts.Own.Open().Find(place))
                .Where(record => !record.IsEmpty)
                .ToList();
            if (isOver || canGoOn || found.Count > 0)
            {
                return found;
            }
        }
    }

    /// <summary>Writes a row to stand-ins. This node's disk is the last resort.</summary>
    /// <param name="write">The row.</param>
    /// <param name="holders">Its replica set.</param>
    /// <param name="wanted">How many stand-ins get it: one for each unreachable owner.</param>
    /// <param name="awaited">How many of them the request waits for.</param>
    /// <param name="cancellation">Cancels the wait, but not the writes.</param>
    /// <returns>How many have it on their disks.</returns>
    public async Task<int> KeepAsync(
        CopyRequest write, HolderSet holders, int wanted, int awaited, CancellationToken cancellation)
    {
        var others = Of(CopyKey.PartitionOf(write.Place), holders).Where(node => !IsDown(node)).Take(
            2 * holders.Copies);
        var left = new Queue<string>(holders.Own < 0 ? others.Union([parts.Options.Node]) : others);
        var asked = new List<Task<bool>>();
var having = 0;
        Ask(Math.Max(wanted, awaited));
        while (having < awaited && asked.Count > 0 && !cancellation.IsCancellationRequested)
        {
            Task any = Task.WhenAny(asked);
            await any.WaitAsync(_late, parts.Time, cancellation).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            var ended = asked.FindAll(task => task.IsCompleted);
            var kept = (await Task.WhenAll(ended).ConfigureAwait(false)).Count(isKept => isKept);
            asked.RemoveAll(ended.Contains);
            having += kept;
            Ask(ended.Count == 0 ? 1 : ended.Count - kept);
        }

        return having;

        void Ask(int count)
        {
            while (count-- > 0 && left.TryDequeue(out var node))
            {
                asked.Add(KeepAsync(node, write));
            }
        }
    }

    private bool IsDown(string node) => node != parts.Options.Node
        && (parts.Peers.To(node, PeerChannel.CopyWrites).IsDown || parts.Peers.To(node, PeerChannel.CopyReads).IsDown);

    private async Task<bool> KeepAsync(string node, CopyRequest write)
    {
        if (node != parts.Options.Node)
        {
            return await parts.Peers.AskAsync(node, write, PeerChannel.CopyWrites)
                .ConfigureAwait(false) is { IsDone: true };
        }

        var intake = parts.Admit(write);
var kept = new TaskCompletionSource<bool>(TaskCreationOptions.RunContinuationsAsynchronously);
        parts.Own.Open().Write(
            intake.Write, isWritten => kept.SetResult(isWritten && intake.Answer.IsDone), write.Length);
        return await kept.Task.ConfigureAwait(false);
    }
}
