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
internal sealed class Strays(CopyParts parts)
{
    /// <summary>
    /// While an owner is unreachable, the others get new hinted rows at this interval. In-memory hints are usually
    /// faster.
    /// </summary>
    private static readonly TimeSpan _again = TimeSpan.FromSeconds(5);

    /// <summary>For each partition that was found empty, its write counter at that time.</summary>
    private readonly Dictionary<long, long> _empty = [];
    private readonly Dictionary<long, Attempt> _partial = [];
    private volatile int _partitions;

    /// <summary>How many partitions still had hinted rows after the last pass.</summary>
    public int Left => _partitions;

    /// <summary>
    /// Serves <see cref="CopyQuestion.Strays"/>: the last sweep generation in which a replica had rows of a partition.
    /// </summary>
    public static CopyAnswer Answer(LocalCopy copy, long partition) =>
        CopyAnswer.Tell(BitConverter.GetBytes(HasRows(copy, partition) ? long.MaxValue : copy.EmptiedIn(partition)));

    /// <summary>
    /// Reads that response: <see cref="long.MaxValue"/> if the replica has rows now, and -1 if it never had any.
    /// </summary>
    public static long GenerationOf(CopyAnswer answer) => BitConverter.ToInt64(answer.Record.Span);

    /// <summary>Makes one pass over all placed tables. Only one may run at a time.</summary>
    public async Task RunAsync(CancellationToken stop)
    {
        var copy = parts.Own.Open();
var left = 0;
        var disks = new Dictionary<string, Task<CopyAnswer?>>(StringComparer.Ordinal);
        foreach (var partition in parts.Tables.Placed.SelectMany(Partitions.Of))
        {
            var writes = copy.WritesIn(partition);
var holders = parts.HoldersOf(partition);
            if (holders.Own >= 0 || holders.Nodes.IsEmpty || _empty.GetValueOrDefault(partition, -1) == writes
                || parts.GivenUp.Blocks(CopyKey.TableOf(partition)))
            {
                continue;
            }

            if (!HasRows(copy, partition))
            {
                _empty[partition] = writes;
                _partial.Remove(partition);
                continue;
            }

            var attempt = new Attempt(
                holders.Step, await ReachAsync(holders, disks, stop).ConfigureAwait(false), writes, 0);
            var isWhole = attempt.Reached == HolderSet.First(holders.Nodes.Length);
            var isDone = IsDue(partition, attempt)
                && await DeliverAsync(copy, partition, holders, attempt.Reached, stop).ConfigureAwait(false);
            if (isDone && !isWhole)
            {
                _partial[partition] = attempt with { At = parts.Time.GetTimestamp() };
            }

            left += isDone && isWhole ? 0 : 1;
        }

        _partitions = left;
        foreach (var gone in _empty.Keys.Concat(_partial.Keys).Where(IsGone).ToList())
        {
            _empty.Remove(gone);
            _partial.Remove(gone);
        }
    }

    private static bool HasRows(LocalCopy copy, long partition) =>
        PlaceRange.Of(partition) is var all && copy.LengthOf(all.From, all.To, 1, 0, descending: false) > 0;

    private bool IsGone(long partition) => parts.Tables.IsGone(CopyKey.TableOf(partition));

    private bool IsDue(long partition, Attempt now) => now.Reached != 0
        && (!_partial.TryGetValue(partition, out var last)
            || (last.Step, last.Reached) != (now.Step, now.Reached)
            || (last.Writes != now.Writes && parts.Time.GetElapsedTime(last.At) >= _again));

    /// <summary>The mask of the owners that respond. A pass probes each node once.</summary>
    private async Task<ulong> ReachAsync(
        HolderSet holders, Dictionary<string, Task<CopyAnswer?>> disks, CancellationToken stop)
    {
        foreach (var node in holders.Nodes.Where(node => node != parts.Options.Node && !disks.ContainsKey(node)))
        {
            disks[node] = parts.Peers.AskAsync(node, CopyRequest.About(CopyQuestion.Disk, 0), PeerChannel.CopyReads);
        }

        var reached = 0ul;
        foreach (var (at, node) in holders.Nodes.Index().Where(one => one.Item != parts.Options.Node))
        {
            var answer = await disks[node].WaitAsync(stop).ConfigureAwait(false);
            reached |= answer is { IsDone: true } told && DiskReply.Of(told).Id == holders.Disks[at] ? 1ul << at : 0;
        }

        return reached;
    }

    /// <returns>Whether the reached owners have all rows.</returns>
    private async Task<bool> DeliverAsync(
        LocalCopy copy, long partition, HolderSet holders, ulong reached, CancellationToken stop)
    {
        Invariant.Holds(holders.Own < 0, "a holder never hands its own partition over as strays");
        var targets = Enumerable.Range(0, holders.Nodes.Length).Where(at => (reached & (1ul << at)) != 0);
        var removes = reached == HolderSet.First(holders.Nodes.Length);
        for (var left = PlaceRange.Of(partition); !left.IsEmpty && parts.HoldersOf(partition).Step == holders.Step;)
        {
            var generation = parts.Gossip.Facts.Generation;
var page = CopyPage.Read(copy, left);
            var brought = await Task.WhenAll(targets.Select(at => BringAsync(holders, at, page.Rows, generation, stop)))
                .ConfigureAwait(false);
            if (brought.Contains(false))
            {
                return false;
            }

            if (removes && page.Rows.Count > 0)
            {
                await RemoveAsync(copy, partition, holders.Step, page.Rows).ConfigureAwait(false);
            }

            left = left.Behind(page.Range);
            await parts.MovePace.PaceAsync(page.Bytes, stop).ConfigureAwait(false);
        }

        return true;
    }

    private async Task<bool> BringAsync(
        HolderSet holders, int at, IReadOnlyList<KeptRow> rows, long generation, CancellationToken stop)
    {
#if CHAOS
        if (StateMachine.Mutant.Is(StateMachine.PlacementMutants.DropUndelivered))
        {
            return true;
        }
#endif
        var losses = parts.Gossip.Facts.Losses;
        var reads = rows.Select(row => CopyRequest.Read(row.Place, row.Record));
        var theirs = await parts.Peers.AskAllAsync(holders.Nodes[at], reads, stop, keepsRecords: false)
            .ConfigureAwait(false);

        // These responses may be the first to report that this disk was abandoned.
        if (theirs is null || !Array.TrueForAll(theirs, answer => holders.IsFrom(at, answer))
            || parts.GivenUp.BlocksAny || !losses.Equals(parts.Gossip.Facts.Losses))
        {
            return false;
        }

        var writes = rows.Where((_, number) => theirs[number].Reply != CopyReply.Same)
            .Select(row => CopyRequest.Write(row.Place, row.Record, generation));
        var kept = await parts.Peers.AskAllAsync(holders.Nodes[at], writes, stop).ConfigureAwait(false);
        parts.Measures.ByHandOff.Add(kept?.Length ?? 0);
        return kept is not null && Array.TrueForAll(kept, answer => holders.IsFrom(at, answer));
    }

    /// <summary>
    /// Removes delivered rows, after storing the layout and recording the removal. Otherwise, after a crash, this node
    /// could act as an owner, stamp with an origin whose rows it has lost, or tell a sweep that it had no hinted rows.
    /// </summary>
    private async Task RemoveAsync(LocalCopy copy, long partition, long step, IReadOnlyList<KeptRow> rows)
    {
        var generation = parts.Gossip.Facts.Generation;
        await parts.Layouts.KeepAsync(CopyKey.TableOf(partition)).ConfigureAwait(false);
        await copy.NoteRemovalAsync(partition, generation).ConfigureAwait(false);
        await copy.ApplyAsync(
            [.. rows.Select(row => new CopyWrite(row.Place, kept => kept.Span.SequenceEqual(row.Record)
            && parts.HoldersOf(partition).Step == step && parts.Gossip.Facts.Generation == generation
                ? default
                : kept))]).ConfigureAwait(false);
    }

    private readonly record struct Attempt(long Step, ulong Reached, long Writes, long At);
}
