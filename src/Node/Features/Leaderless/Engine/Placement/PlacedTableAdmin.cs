using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine.Replicas;

namespace RaftCluster.Node.Features.Leaderless;

/// <summary>
/// Counts and compares the replicas of a placed table (one whose partitions are each stored on only some members), for
/// the operators' commands in <see cref="ReplicaAdmin"/>. It also finds the disks that still respond, for
/// <see cref="Placement.AcceptLossAsync"/>.
/// </summary>
/// <remarks>
/// A table's layout names each partition's owners by node and disk id, and every response has the id of the disk that
/// sent it. A node that has lost its rows has a new id, and is no owner until a move has refilled it.
/// <c>server.RequestAsync</c> reaches any node, including this one, and returns null if a request fails.
/// </remarks>
internal sealed class PlacedTableAdmin(LeaderlessServices services, ReplicaServer server)
{
    /// <summary>While comparisons run, every this many polls check that all owners still respond.</summary>
    private const int PollsPerOwnerCheck = 40;

    private const int PagesAtOnce = 16;

    private static readonly TimeSpan _pollInterval = TimeSpan.FromMilliseconds(50);

    /// <summary>
    /// Counts a member's rows of a table, page by page; null if it does not respond. Rows of partitions that it does
    /// not own are counted separately, as hinted rows: it keeps them only until it has delivered them to the owners.
    /// </summary>
    public async Task<ReplicaStatistics?> CountAsync(string node, Table table, CancellationToken stop)
    {
        var owned = new ReplicaStatistics(Rows: 0, Deleted: 0, Hash: 0, IsComplete: true);
        var hinted = owned;

        // The keys that are still to be counted, one range for each partition. A response counts one page of a range.
        var remaining = new Queue<StorageKeyRange>(Partitions.Of(table).Select(StorageKeyRange.Of));
        while (remaining.Count > 0)
        {
            var ranges = DequeueBatch(remaining);
            var requests = ranges.Select(CountRequest);
            var responses = await server.RequestAsync(node, requests, stop, PeerChannel.CopyReads);
            if (responses is null)
            {
                return null;
            }

            foreach (var (range, response) in ranges.Zip(responses))
            {
                // The rows count as owned only if the layout names the very disk that has responded.
                var expectedDisks = DisksInLayout(node, StorageKeys.PartitionOf(range.From));
                byte[] nextPageKey;
                if (expectedDisks.Contains(response.Disk))
                {
                    owned = owned.AddPage(response, out nextPageKey);
                }
                else
                {
                    hinted = hinted.AddPage(response, out nextPageKey);
                }

                // The layout still names a disk that the node has lost, so it may lack rows of this partition.
                if (expectedDisks.Exists(id => id != response.Disk))
                {
                    owned = owned with { IsComplete = false };
                }

                var rest = range with { From = nextPageKey };
                if (!rest.IsEmpty)
                {
                    remaining.Enqueue(rest);
                }
            }
        }

        return owned with
        {
            HintedRows = hinted.Rows + hinted.Deleted,
        };
    }

    private static List<StorageKeyRange> DequeueBatch(Queue<StorageKeyRange> ranges)
    {
        var batch = new List<StorageKeyRange>();
        while (batch.Count < PagesAtOnce && ranges.TryDequeue(out var range))
        {
            batch.Add(range);
        }

        return batch;
    }

    private static ReplicaRequest CountRequest(StorageKeyRange range) =>
        new(ReplicaRequestKind.Count, range.From, Argument: 0, Record: default);

    /// <summary>
    /// The ids of a node's disks among a partition's owners. They differ from the id with which it responds if it has
    /// lost its disk. During the move that refills its new disk, there are two. The placeholder for an id that was
    /// never reported is left out.
    /// </summary>
    private List<ulong> DisksInLayout(string node, long partition)
    {
        var replicaSet = services.ReplicasOf(partition);
        return [.. replicaSet.Disks.Where((id, at) => replicaSet.Nodes[at] == node && id != Disk.UnknownId)];
    }

    /// <summary>Has the first responding owner of each partition compare it with the other responding owners.</summary>
    /// <remarks>
    /// For example, a partition is on {A, B, C}, and A is down. B then compares it with C, as a background job
    /// (<see cref="PartitionJobs"/>), and this node polls B for the result. A is reported as unfinished.
    /// </remarks>
    /// <returns>For each owner, the totals over the partitions that it has compared.</returns>
    public async Task<(string Node, ComparisonResult Result)[]> CompareAsync(Table table, CancellationToken stop)
    {
        var layout = services.Layouts.Of(table.Created);

        // A random ticket makes an owner start new jobs, instead of returning the results of an earlier command.
        var ticket = services.Options.Environment.NextId();

        // The owners of each partition, by its number. A dropped table has no layout.
        var layouts = layout?.Partitions ?? [];
        var owners = layouts.SelectMany(partition => partition.Owners).Distinct().ToList();
        var responding = await FindRespondingAsync(table, owners, stop);

        // A partition without any responding owner is grouped under the default disk, which runs no jobs.
        var numbersByFirstResponder = Enumerable
            .Range(0, layouts.Length)
            .ToLookup(number => layouts[number].Owners.FirstOrDefault(responding.Contains));
        return SumByNode(await Task.WhenAll(owners.Select(CompareOnAsync)));

        // Runs the jobs of the partitions whose first responding owner is this disk.
        async Task<(string Node, ComparisonResult Result)> CompareOnAsync(Disk disk)
        {
            if (!responding.Contains(disk))
            {
                // The default result counts as unfinished.
                return (disk.Node, default(ComparisonResult));
            }

            var requests = numbersByFirstResponder[disk]
                .Select(number =>
                    RepairRequest(StorageKeys.Partition(table.Created, number), layouts[number], responding, ticket)
                )
                .ToList();
            return (disk.Node, await PollJobsAsync(table, disk, requests, responding, stop));
        }
    }

    /// <summary>Adds up the disks' results by node. The layout may name both a lost disk and the new one.</summary>
    private static (string Node, ComparisonResult Result)[] SumByNode((string Node, ComparisonResult Result)[] disks) =>
        [
            .. disks
                .GroupBy(disk => disk.Node, disk => disk.Result)
                .OrderBy(node => node.Key, StringComparer.Ordinal)
                .Select(node => (node.Key, node.Aggregate((total, result) => total.Plus(result)))),
        ];

    /// <summary>Builds the request that makes an owner compare a partition with the responding owners.</summary>
    private static ReplicaRequest RepairRequest(
        long partition,
        PartitionLayout layout,
        HashSet<Disk> responding,
        long ticket
    )
    {
        // One bit for each responding owner, at its index among the owners.
        var sources = layout
            .Owners.Index()
            .Where(owner => responding.Contains(owner.Item))
            .Aggregate(0ul, (mask, owner) => mask | (1ul << owner.Index));
        return PartitionJobs.Request(ReplicaRequestKind.Repair, partition, ticket, sources);
    }

    /// <summary>
    /// Returns those of some disks that respond. A member that responds with another disk does not count. The probe
    /// also makes the member store this node's layout (a fence), so that both agree on the owners.
    /// </summary>
    public async Task<HashSet<Disk>> FindRespondingAsync(Table table, IEnumerable<Disk> disks, CancellationToken stop)
    {
        ReplicaRequest[] sendLayout = [services.Layouts.FenceRequest(table.Created)];
        var all = disks.ToList();
        var responses = await Task.WhenAll(
            all.Select(disk => server.RequestAsync(disk.Node, sendLayout, stop, PeerChannel.CopyReads))
        );
        return [.. all.Where((disk, at) => responses[at]?[0].Disk == disk.Id)];
    }

    /// <summary>
    /// Repeats job requests to a disk until each has its result, and adds those up. The total is unfinished if an owner
    /// stops responding.
    /// </summary>
    private async Task<ComparisonResult> PollJobsAsync(
        Table table,
        Disk disk,
        List<ReplicaRequest> remaining,
        HashSet<Disk> responding,
        CancellationToken stop
    )
    {
        var total = new ComparisonResult(Rows: 0, Fetched: 0, Sent: 0, IsFinished: true, Completeness.Complete);
        for (var polls = 1; remaining.Count > 0; polls++)
        {
            await Task.Delay(_pollInterval, services.Time, stop);
            var responses = await server.RequestAsync(disk.Node, remaining, stop, PeerChannel.CopyReads);

            if (responses is null)
            {
                return total with { IsFinished = false };
            }

            // A job that fails looks like one that is still running, and the next poll restarts it. If it fails because
            // another owner has stopped responding, only this check ends the loop.
            if (polls % PollsPerOwnerCheck == 0)
            {
                var stillResponding = await FindRespondingAsync(table, responding, stop);
                if (stillResponding.Count < responding.Count)
                {
                    return total with { IsFinished = false };
                }
            }

            // A result is null while its job is still running. Only those requests are repeated.
            var results = Array.ConvertAll(responses, PartitionJobs.ResultOf);
            total = results.OfType<ComparisonResult>().Aggregate(total, (sum, result) => sum.Plus(result));
            remaining = [.. remaining.Where((_, at) => results[at] is null)];
        }

        return total;
    }
}
