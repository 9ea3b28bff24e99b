using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine.Copies;

namespace RaftCluster.Node.Replication.Leaderless;

/// <summary>
/// Counts and compares the replicas of a placed table, for the operators' commands in <see cref="CopySurvey"/>.
/// </summary>
internal sealed class PlacedSurvey(CopyParts parts, CopyServer server)
{
    /// <summary>This many pages are counted per frame.</summary>
    private const int PagesAtOnce = 16;

    private static readonly TimeSpan _pause = TimeSpan.FromMilliseconds(50);

    /// <summary>The statistics of a member's rows of a table; null if it does not respond.</summary>
    public async Task<CopyState?> CountAsync(string node, Table table, CancellationToken stop)
    {
        var held = new CopyState(0, 0, 0, IsComplete: true);
        var strays = held;
var left = new Queue<PlaceRange>(Partitions.Of(table).Select(PlaceRange.Of));
        while (left.Count > 0)
        {
            var ranges = Enumerable.Range(0, Math.Min(PagesAtOnce, left.Count)).Select(_ => left.Dequeue()).ToList();
            var requests = ranges.Select(range => new CopyRequest(CopyQuestion.State, range.From, 0, default));
            if (await server.AskAsync(node, requests, stop, PeerChannel.CopyReads)
                .ConfigureAwait(false) is not { } answers)
            {
                return null;
            }

            foreach (var (range, answer) in ranges.Zip(answers))
            {
                var holders = parts.HoldersOf(CopyKey.PartitionOf(range.From));
                var named = holders.Disks.Where((id, at) => holders.Nodes[at] == node && id != 0).ToList();
                byte[] next;
                if (named.Contains(answer.Disk))
                {
                    held = held.With(answer, out next);
                }
                else
                {
                    strays = strays.With(answer, out next);
                }

                held = named.TrueForAll(id => id == answer.Disk) ? held : held with { IsComplete = false };
                if (range with { From = next } is { IsEmpty: false } rest)
                {
                    left.Enqueue(rest);
                }
            }
        }

        return held with { Strays = strays.Rows + strays.Deleted };
    }

    /// <summary>Has the first responding owner of each partition compare it with the other responding owners.</summary>
    /// <returns>For each owner, the totals over the partitions that it has compared.</returns>
    public async Task<(string Node, Compared Result)[]> CompareAsync(Table table, CancellationToken stop)
    {
        var layout = parts.Layouts.Of(table.Created);
var ticket = parts.Options.Machine.NextId();
        var layouts = layout?.Partitions ?? [];
        var all = layouts.SelectMany(one => one.Holders).Distinct().ToList();
        var answering = await AnsweringAsync(table, all, stop).ConfigureAwait(false);
        var work = layouts.Index().ToLookup(one => one.Item.Holders.FirstOrDefault(answering.Contains));
        var results = await Task.WhenAll(all.Select(async disk =>
        {
            var requests = work[disk].Select(one => PartitionJobs.Request(
                CopyQuestion.Repair,
                CopyKey.Partition(table.Created, one.Index),
                ticket,
                one.Item.Holders.Index().Where(holder => answering.Contains(holder.Item))
                    .Aggregate(0ul, (set, holder) => set | (1ul << holder.Index))));
            return (disk.Node, Result: answering.Contains(disk)
                ? await AwaitAsync(table, disk, [.. requests], answering, stop).ConfigureAwait(false)
                : default);
        })).ConfigureAwait(false);
        return [.. results.GroupBy(one => one.Node, one => one.Result).OrderBy(node => node.Key, StringComparer.Ordinal)
            .Select(node => (node.Key, node.Aggregate((sum, one) => sum.With(one))))];
    }

    /// <summary>Sends this node's layout to some disks, and returns those that respond.</summary>
    public async Task<HashSet<Disk>> AnsweringAsync(Table table, IEnumerable<Disk> disks, CancellationToken stop)
    {
        CopyRequest[] fence = [parts.Layouts.Fence(table.Created)];
        var answers = await Task.WhenAll(disks.Select(async disk => (Disk: disk, Told:
            await server.AskAsync(disk.Node, fence, stop, PeerChannel.CopyReads).ConfigureAwait(false))))
            .ConfigureAwait(false);
        return [.. answers.Where(one => one.Told?[0].Disk == one.Disk.Id).Select(one => one.Disk)];
    }

    private async Task<Compared> AwaitAsync(
        Table table, Disk disk, List<CopyRequest> left, HashSet<Disk> answering, CancellationToken stop)
    {
        var sum = new Compared(0, 0, 0, IsWhole: true, Completeness.Complete);
        for (var polls = 1; left.Count > 0; polls++)
        {
            await Task.Delay(_pause, parts.Time, stop).ConfigureAwait(false);
            var answers = await server.AskAsync(disk.Node, left, stop, PeerChannel.CopyReads).ConfigureAwait(false);

            // Without this check, a job whose other owner has stopped responding would be retried forever.
            if (answers is null || (polls % 40 == 0
                && (await AnsweringAsync(table, answering, stop).ConfigureAwait(false)).Count < answering.Count))
            {
                return sum with { IsWhole = false };
            }

            var results = Array.ConvertAll(answers, PartitionJobs.ResultOf);
            sum = results.OfType<Compared>().Aggregate(sum, (before, one) => before.With(one));
            left = [.. left.Where((_, at) => results[at] is null)];
        }

        return sum;
    }
}
